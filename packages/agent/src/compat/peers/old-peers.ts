/** Serves peers of 0.3 to 0.5: the sentences that a 0.3 peer reads, and the policy that a 0.4 or 0.5 peer follows. */

import { faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";

/** Returns this site's faults as plain sentences, for 0.3 peers and programs. */
export function ownProblems(peer: LocalPeer): string[] {
  const { status, uplinks = [] } = peer.dataplane;
  // If the host never had a data plane, its record already says so, and no fault is needed.
  const lost = status.type === "absent" && peer.ownBody()?.pegasus !== undefined ? faultText(status.fault) : undefined;
  const lines = uplinks
    .filter(({ state }) => state !== "up" && state !== "unknown")
    .map(
      ({ name, state, reason }) =>
        `the uplink ${name} is ${state.replace("tcp_", "TCP ")}${reason ? `: ${reason}` : ""}`,
    );
  return [status.type === "connected" ? status.refusal : lost, ...lines].filter((text) => text !== undefined);
}
