import * as LIMITS from "../base/limits.ts";
import { isId } from "../identity/id.ts";
import type { KindDefinition } from "../registry/kind.ts";

/** The rules for service records on which all peers must agree in order to converge. Accepts any body. */
export const opaqueServiceKind: KindDefinition = {
  name: "service",
  group: "services",
  retention: "window",
  isDeletable: true,
  limitPerOwner: LIMITS.servicesPerPeer,
  checkId: (id) => (isId("svc", id) ? undefined : "not a svc_ id"),
  checkBody: () => undefined,
};
