/** Decides and explains which gateways share a key for devices. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Failover, Peer, PolicyChange } from "@arctic/client";
import { failoverOf, readName } from "@arctic/core/access";
import { pickPeer } from "../session/pick.ts";
import { say } from "../view/output.ts";
import { oneLine, table } from "../view/table.ts";

type PeerId = Peer["id"];
type NamedPeers = readonly Pick<Peer, "id" | "name">[];

/** The key usually arrives within a second. */
const KEY_WAIT = { limitMs: 10_000, pollMs: 200 } as const;

/** Resolves a comma-separated list of names or ids to gateways. A peer's name may itself contain a comma. */
export function pickGateways(peers: readonly Peer[], text: string): PeerId[] {
  const parts = peers.some(({ name }) => name === text.trim()) ? [text] : text.split(",");
  return [...new Set(parts.map((part) => pickPeer(peers, part.trim()).id))];
}

/**
 * Signs a failover in which these gateways share a key, unless they already share one. If one of them is in a failover,
 * the others join it.
 */
export async function shareKey(
  client: Client,
  peers: NamedPeers,
  gateways: readonly PeerId[],
  force = false,
): Promise<Failover> {
  const { before, added, name, peer_ids } = failoverFor(gateways, await client.allFailovers(), peers);
  if (before !== undefined && added.length === 0) return before;
  const writer = before === undefined ? client.ifNew() : client.ifMatch(before.etag);
  const signed = await writer.putFailover(name, { peer_ids }, { force });
  const failover = await withKeyDelivered(client, signed);
  const recipients = added.filter((id) => id !== failover.key_owner_id);
  const lines = [
    `${namesOf(peer_ids, peers)} serve each other's devices. For that, the private key for devices goes to ${namesOf(recipients, peers)}, encrypted.`,
    "A device fails over only if its endpoint is an address that moves between these gateways.",
    ...failover.without_key.map(({ reason }) => `Warning: ${reason}.`),
  ];
  for (const line of lines) say(oneLine(line));
  return failover;
}

/** Handles a device's `--peer` flag: naming several gateways makes them share a key. */
export async function shareKeyIfSeveral(
  client: Client,
  peers: readonly Peer[],
  text: string | undefined,
): Promise<void> {
  const gateways = text === undefined ? [] : pickGateways(peers, text);
  if (gateways.length > 1) await shareKey(client, peers, gateways);
}

/** Returns the change that {@link shareKey} makes if the text names several gateways. */
export async function sharingChanges(
  client: Client,
  peers: readonly Peer[],
  text: string | undefined,
  force = false,
): Promise<PolicyChange[]> {
  const gateways = text === undefined ? [] : pickGateways(peers, text);
  if (gateways.length < 2) return [];
  const { name, peer_ids } = failoverFor(gateways, await client.allFailovers(), peers);
  return [{ type: "failover", name, value: { peer_ids }, force }];
}

function failoverFor(gateways: readonly PeerId[], all: readonly Failover[], peers: NamedPeers) {
  const [before] = gateways.flatMap((id) => failoverOf(all, id) ?? []);
  const added = gateways.filter((id) => before?.peer_ids.includes(id) !== true);
  const name = before?.name ?? freeName(namesOf(gateways.slice(0, 1), peers).toLowerCase(), all);
  return { before, added, name, peer_ids: [...(before?.peer_ids ?? []), ...added] };
}

/** Takes a gateway out of its failover. Deletes the failover if no gateway needs it any longer. */
export function gatewayRemoval({ name, etag, key_owner_id, peer_ids: all }: Failover, gateway: PeerId): PolicyChange {
  const peer_ids = all.filter((id) => id !== gateway);
  return {
    type: "failover",
    name,
    value: peer_ids.every((id) => id === key_owner_id) ? null : { peer_ids },
    if_match: etag,
  };
}

/** Returns the warning for a gateway that leaves a failover for any reason. */
export function keptKeyWarning(gateway: string): string {
  return `${gateway} may still know the private key for devices, and can impersonate their gateway. If you do not trust it, change the key: see "Two gateways" in docs/tasks/devices.md.`;
}

/** Prints {@link keptKeyWarning} if the peer is in a failover. A failed read does not throw. */
export async function warnIfKeyIsShared(client: Client, id: string, name: string): Promise<void> {
  const failovers = await client.allFailovers().catch(() => []);
  if (failoverOf(failovers, id as PeerId) !== undefined) say(oneLine(`Warning: ${keptKeyWarning(name)}`));
}

export function failoversTable(failovers: readonly Failover[], peers: NamedPeers): string {
  if (failovers.length === 0) return "No devices fail over. To change that: arctic devices failover GATEWAY,GATEWAY";
  return table<Failover>(
    [
      { head: "name", cell: ({ name }) => name },
      { head: "gateways", cell: ({ peer_ids }) => namesOf(peer_ids, peers) },
      { head: "problem", cell: ({ without_key }) => without_key.map(({ reason }) => reason).join("; ") },
    ],
    failovers,
  );
}

export function namesOf(ids: readonly PeerId[], peers: NamedPeers): string {
  return ids.map((id) => peers.find((peer) => peer.id === id)?.name || id).join(", ");
}

/** Returns an unused name for a new failover, based on its first gateway's name if possible. */
function freeName(gateway: string, taken: readonly Failover[]): string {
  const stem = readName(gateway).ok && readName(`${gateway}-100`).ok ? gateway : "gateways";
  for (let count = 1; ; count += 1) {
    const name = count === 1 ? stem : `${stem}-${count}`;
    if (!taken.some((one) => one.name === name)) return name;
  }
}

/**
 * Waits a few seconds at most for this gateway to receive its failover's key. Returns immediately if it is not in a
 * failover.
 */
export async function awaitKeyAt(client: Client, gateway: PeerId): Promise<void> {
  const failover = failoverOf(await client.allFailovers(), gateway);
  if (failover !== undefined) await withKeyDelivered(client, failover);
}

async function withKeyDelivered(client: Client, signed: Failover): Promise<Failover> {
  const endsAt = Date.now() + KEY_WAIT.limitMs;
  let failover = signed;
  while (failover.without_key.length > 0 && Date.now() < endsAt) {
    await sleep(KEY_WAIT.pollMs);
    failover = (await client.allFailovers()).find(({ name }) => name === signed.name) ?? failover;
  }
  return failover;
}
