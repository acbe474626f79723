/**
 * Copies an imported server's port and preshared keys between the gateways of a failover. They travel over the link
 * between those two agents, and are in no record.
 */

import { gatewaysAhead } from "@arctic/controlplane/agent";
import type { PeerId } from "@arctic/core";
import type { Log } from "../base/host/log.ts";
import { parsedCall } from "../base/transport/call-text.ts";
import { keySourceOf, settingsFor } from "../gateway/failover/gateway-keys.ts";
import { type ServerSettings, serverSettingsSchema } from "../storage/store/store.ts";
import type { LocalPeer } from "./local-peer.ts";

const QUESTION = JSON.stringify({ question: "imported_server" });
const RETRY_MS = 2_000;

/** Answers another gateway of this peer's failover. Returns `undefined` for any other caller or text. */
export function answerPartner(peer: LocalPeer | undefined, from: PeerId, text: string): string | undefined {
  if (peer === undefined || text !== QUESTION) return undefined;
  const { failover, bodyOfMember } = keySourceOf(peer);
  if (!failover?.peer_ids.includes(from) || bodyOfMember(from) === undefined) return undefined;
  const settings = settingsFor(failover.public_key, peer.metadata);
  return settings && JSON.stringify(serverSettingsSchema.parse(settings));
}

/** Keeps this peer's copy up to date, and erases the copy when the peer leaves its failover. */
export function followPartners(peer: LocalPeer, log: Log): void {
  let nextAtMs = 0;
  peer.subscribe(({ type }) => {
    if (type !== "services_observed" || peer.clock.elapsedMs() < nextAtMs) return;
    nextAtMs = Number.POSITIVE_INFINITY;
    void updateCopy(peer)
      .catch((error: unknown) => log.warn("failover.copy_failed", { reason: String(error) }))
      .finally(() => {
        nextAtMs = peer.clock.elapsedMs() + RETRY_MS;
      });
  });
}

async function updateCopy(peer: LocalPeer): Promise<void> {
  const { failover } = keySourceOf(peer);
  const store = (partner_server: ServerSettings | undefined) => {
    peer.storeMetadata({ ...peer.metadata, partner_server });
    peer.dataplane.changed();
  };
  if (failover === undefined) {
    // While a merge is under way, the failover is missing but its key is still in use.
    if (peer.metadata.partner_server !== undefined && !peer.devices.isShared) store(undefined);
    return;
  }
  if (!peer.devices.hasAnswered) return;
  const ownVersion = () => settingsFor(failover.public_key, peer.metadata)?.version ?? 0;
  for (const partner of gatewaysAhead(peer, failover, ownVersion()).filter((id) => id !== peer.identity.peerId)) {
    const outcome = await peer.call(partner, QUESTION);
    const settings = outcome.type === "answered" ? parsedCall(serverSettingsSchema, outcome.body) : undefined;
    if (settings?.public_key === failover.public_key && settings.version > ownVersion()) store(settings);
  }
}
