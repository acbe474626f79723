import * as LIMITS from "../base/limits.ts";
import { isId } from "../identity/id.ts";
import type { KindDefinition } from "../registry/kind.ts";

/** What all peers must agree on about service records in order to converge. It accepts any body. */
export const opaqueServiceKind: KindDefinition = {
  name: "service",
  group: "services",
  retention: "window",
  isDeletable: true,
  limitPerOwner: LIMITS.servicesPerPeer,
  checkId: (id) => (isId("svc", id) ? undefined : "not a svc_ id"),
  checkBody: () => undefined,
};
