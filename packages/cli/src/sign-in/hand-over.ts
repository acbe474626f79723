/** Keeps the enrolled devices of a gateway that is being replaced. Its records end with its revocation. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@arctic/client";
import { ApiError } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import type { PeerId } from "@arctic/core";
import { failoverOf } from "@arctic/core/access";
import { DELEGATION_LIMITS } from "@arctic/core/internal";
import { unlessForbidden } from "../access/observe.ts";
import { warn } from "../devices/warnings.ts";
import { say } from "../view/output.ts";

const WAIT = { attempts: 60, pauseMs: 500 };

/**
 * Adds the heir to the delegation, and lets it copy the old gateway's people. Can be repeated.
 * @param heir by default another delegated gateway of the same failover, if there is one
 */
export async function handOverPeople(client: Client, oldId: PeerId, heir?: PeerId): Promise<void> {
  const { delegation } = (await unlessForbidden(client.getSignIn())) ?? {};
  const old = delegation?.gateways.find(({ peer_id }) => peer_id === oldId);
  if (delegation === undefined || old === undefined) return;
  const isListed = (id: PeerId) => id !== oldId && delegation.gateways.some(({ peer_id }) => peer_id === id);
  const peer_id = heir ?? failoverOf(await client.allFailovers(), oldId)?.peer_ids.find(isListed);
  const lost = "the old gateway's people must enrol their devices again";
  if (peer_id === undefined) return warn([`the license's peer limit does not allow both hosts, so ${lost}.`]);
  if (!isListed(peer_id)) {
    if (delegation.gateways.length === DELEGATION_LIMITS.gateways)
      return warn([`the delegation has no room for both hosts, so ${lost}.`]);
    // The order counts: the default endpoint may belong to the first gateway.
    const gateways = delegation.gateways.flatMap((one) => (one === old ? [old, { ...old, peer_id }] : [one]));
    await client.ifMatch(delegation.etag).putDelegation({ ...delegation, gateways });
  }
  for (let attempt = 1; ; attempt += 1) {
    try {
      const { device_count } = await client.viaPeer(peer_id).adoptPeople({ peer_id: oldId });
      return say(`Kept ${countText(device_count, "enrolled device")}.`);
    } catch (error) {
      // The delegation may still be on its way to the heir.
      if (!(error instanceof ApiError) || attempt === WAIT.attempts) throw error;
      await sleep(WAIT.pauseMs);
    }
  }
}
