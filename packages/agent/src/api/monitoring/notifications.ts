import { Refusal } from "@arctic/controlplane/agent";
import { faultText } from "@arctic/core/faults";
import type { NotifierSource } from "../../monitoring/notifications/notifier.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { type ApiContext, type Handlers, reply } from "../resources/context.ts";
import { clusterViewOf } from "./cluster-view.ts";

/** Gives the notifier the same view of the cluster that the API and the metrics have. */
export function notifierSource(peer: LocalPeer, context: Pick<ApiContext, "tickets" | "clock">): NotifierSource {
  const id = peer.identity.peerId;
  return { site: () => ({ id, name: peer.nameOf(id) || id }), view: () => clusterViewOf(peer, context) };
}

export const notificationHandlers: Pick<Handlers, "testWebhook"> = {
  testWebhook: async ({ context, peer }) => {
    const peer_id = peer().identity.peerId;
    const name = peer().nameOf(peer_id);
    const outcome = await context.notifier.test();
    if (outcome === undefined)
      throw new Refusal(
        "CONFLICT",
        `${name || peer_id} has no webhook: set webhook_url in its agent.yaml and reload its agent, or choose another peer with --peer`,
      );
    const { failure, answer } = outcome;
    return reply({
      peer_id,
      name,
      is_delivered: failure === undefined,
      ...(failure && { reason: faultText(failure.fault) }),
      ...(answer && { answer }),
    });
  },
};
