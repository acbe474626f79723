/** Refuses to end a credential while its holder would keep access by other means, unless the request accepts that. */

import { shortNames } from "@arctic/controlplane";
import { clientNames, isSharedTicket, Refusal } from "@arctic/controlplane/agent";
import type { ClientId } from "@arctic/core";
import { Policy } from "@arctic/core/access";
import { authorityAfter, type TrustChange } from "@arctic/core/internal";
import type { RecoveryRequest } from "./restored-access.ts";

/**
 * Throws a Refusal that lists what would outlast the change: the credentials that the ended credentials have created, and
 * the devices whose private keys their holders may have seen. Open tickets need no check, because they end with their creator.
 */
export function checkRemainingAccess(
  { context, peer, query }: RecoveryRequest,
  ended: readonly ClientId[],
  change: TrustChange,
): void {
  if (ended.length === 0) return;
  const { node } = peer();
  const { clients } = authorityAfter(context.crypto, node, change);
  const created = [...clients.all()]
    .filter((client) => query.keep_created !== "true" && client.ended === undefined && !isSharedTicket(client))
    .filter((client) => ended.some((id) => clients.isAbove(id, client)))
    .map(({ clientId }) => clientId);
  const holders = new Set<string | undefined>([...ended, ...created]);
  const policy = new Policy(
    { registry: node.registry, cluster: { id: node.cluster.id, clients } },
    context.clock.now(),
  );
  const devices = (query.keep_devices === "true" ? [] : policy.devices).flatMap(({ name, public_key }) => {
    const authors = [policy.originOfDevice(name)?.added_by, ...policy.settersOfKey(public_key)];
    return authors.some((id) => holders.has(id)) ? name : [];
  });
  if (created.length + devices.length === 0) return;
  const names = clientNames(node);
  const credentials = created.map((client_id) => ({ client_id, name: names.get(client_id) }));
  const remaining = [
    ...credentials.map(({ client_id, name = client_id }) => `the credential ${name}`),
    ...devices.map((name) => `the device ${name}`),
  ];
  throw new Refusal(
    "CONFLICT",
    `nothing was changed, because the holder of a revoked credential could still use ${shortNames(remaining)}. ` +
      "Delete them first, or repeat the request with keep_created=true for credentials, and keep_devices=true for devices",
    { remaining_access: { credentials, devices } },
  );
}
