import { isTombstone, type PeerBody, type PeerId, type PeerView } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { STATE_REPORT, type StateReport } from "../../peer/state-report.ts";
import type { Peer } from "../schema/peer.ts";

/** The state of another peer: `left` or `revoked`, or else whether this peer reaches it. */
export function stateOfPeer(view: PeerView): Peer["state"] {
  return view.standing === "left" || view.standing === "revoked" ? view.standing : view.reachability;
}

/** The state of the answering peer. */
export function ownState({ node }: LocalPeer): Peer["state"] {
  const { standing } = node.cluster;
  return standing === "left" || standing === "revoked" ? standing : "connected";
}

/** Whether the peer serves its dashboard. Its record says so in a field that core does not know. */
export function servesDashboard(body: (PeerBody & { readonly dashboard?: unknown }) | undefined): boolean {
  return body?.dashboard !== false;
}

/** The faults of this site that it tells all members of. */
export function ownProblems(peer: LocalPeer): string[] {
  const { status, uplinks = [] } = peer.dataplane;
  // The record of a host that never had a data plane says so already.
  const lost = status.type === "absent" && peer.ownBody()?.pegasus !== undefined ? status.reason : undefined;
  const lines = uplinks
    .filter(({ state }) => state !== "up" && state !== "unknown")
    .map(
      ({ name, state, reason }) =>
        `the uplink ${name} is ${state.replace("tcp_", "TCP ")}${reason ? `: ${reason}` : ""}`,
    );
  return [status.type === "connected" ? status.refusal : lost, ...lines].filter((text) => text !== undefined);
}

/** The faults that another site has reported. */
export function reportedProblems({ node }: LocalPeer, id: PeerId): string[] {
  const record = node.registry.get(STATE_REPORT, id, id);
  return record === undefined || isTombstone(record) ? [] : (record.body as unknown as StateReport).problems;
}
