/** Refuses the operations that the state of the license does not allow. */

import type { Operation } from "@arctic/client/schema";
import { Refusal } from "@arctic/controlplane/agent";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Caller } from "./token.ts";

/** Throws Refusal if the license's current state does not allow the operation. */
export function checkLicense(
  peer: LocalPeer,
  { license, effect }: Pick<Operation, "license" | "effect">,
  caller: Caller | undefined,
): void {
  if (license === "exempt" || caller?.type === "recovery") return;
  const state = peer.licenseState;
  if (state !== "suspended" && !(effect === "write" && state === "read_only")) return;
  const { expires_at } = peer.node.cluster.license;
  throw new Refusal("LICENSE_EXPIRED", `the license expired at ${expires_at}: install a renewed one`);
}
