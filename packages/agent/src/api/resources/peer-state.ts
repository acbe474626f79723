import type { PeerBody, PeerView } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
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
