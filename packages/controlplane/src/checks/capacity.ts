/** Refuses a change that would give a gateway a plan that it cannot apply. A change that shrinks a plan always passes. Pure. */

import type { PeerId } from "@arctic/core";
import { Access, type Site } from "@arctic/core/access";
import { type Draft, itemsAfter, networksToEnforce, written } from "../resources/draft.ts";

/** The most paths of one gateway. A path leads from one gateway into one network of another, or to all its devices. */
export const MOST_PATHS = 20_000;
/** A 0.8 gateway has a route for each pair of networks and devices, and drops a plan of more than 4 MiB. */
const MOST_PAIRS_AT_LEVEL_1 = 30_000;

interface Gateway {
  readonly name: string;
  readonly level: number;
}

/** Returns the reason why the change set is too large for a gateway. */
export function capacityRefusal(
  draft: Draft,
  present: Access,
  gatewayOf: (peer: PeerId) => Gateway,
): string | undefined {
  const { networks, devices, rules, servers } = draft;
  if (written<unknown>([...networks, ...devices, ...rules, ...servers]).length === 0) return undefined;
  const enrolled = present.networks.filter(({ enrolment }) => enrolment !== undefined);
  const all = [...networksToEnforce(draft), ...enrolled];
  const peers = [...new Set(all.flatMap(({ peer_ids }) => peer_ids))];
  const targets = peers.length + all.filter(({ device }) => device === undefined).length;
  const older = all.length ** 2 > MOST_PAIRS_AT_LEVEL_1 ? peers.filter((peer) => gatewayOf(peer).level < 2) : [];
  if (peers.length * targets <= MOST_PATHS && older.length === 0) return undefined;

  const rulesAfter = itemsAfter(draft.present.rules, rules);
  const after = new Access(all, rulesAfter, itemsAfter(draft.present.servers, servers), [], [], present.hosts);
  for (const [peer, count] of pathsByGateway(after))
    if (count > MOST_PATHS && count > (pathsByGateway(present).get(peer) ?? 0))
      return `${gatewayOf(peer).name} would have ${count} paths between gateways and networks, but a gateway holds ${MOST_PATHS}: join adjacent networks into one CIDR, or narrow the rules`;
  for (const peer of older) {
    const count = pairsAt(after, peer);
    if (count > MOST_PAIRS_AT_LEVEL_1 && count > pairsAt(present, peer))
      return `${gatewayOf(peer).name} runs 0.8, which cannot enforce rules for ${count} pairs of networks and devices: upgrade it first`;
  }
  return undefined;
}

function pathsByGateway({ rules }: Access): Map<PeerId, number> {
  const entriesByTarget = new Map<string, { readonly exit: PeerId; readonly entries: Set<PeerId> }>();
  for (const { from, to } of rules) {
    const entries = new Set(from.flatMap(({ networks }) => networks).flatMap(({ peer_ids }) => peer_ids));
    const targetOf = ({ name, device, peer_ids }: Site) => (device === undefined ? name : `.devices ${peer_ids}`);
    const siteByTarget = new Map(to.flatMap(({ networks }) => networks).map((site) => [targetOf(site), site]));
    for (const [target, { peer_ids }] of siteByTarget)
      for (const exit of peer_ids) {
        const known = entriesByTarget.get(`${target} ${exit}`) ?? { exit, entries: new Set() };
        for (const entry of entries) if (!peer_ids.includes(entry)) known.entries.add(entry);
        entriesByTarget.set(`${target} ${exit}`, known);
      }
  }
  const counts = new Map<PeerId, number>();
  for (const { exit, entries } of entriesByTarget.values())
    for (const entry of entries) for (const peer of [entry, exit]) counts.set(peer, (counts.get(peer) ?? 0) + 1);
  return counts;
}

/** Counts the pairs of a gateway's networks and devices with those of other gateways that the rules connect. */
function pairsAt({ rules }: Access, peer: PeerId): number {
  const isOwn = ({ peer_ids }: Site) => peer_ids.includes(peer);
  const sides = (["from", "to"] as const).map((near) => {
    const farByOwn = new Map<Site, Set<Site>>();
    for (const rule of rules) {
      const far = rule[near === "from" ? "to" : "from"]
        .flatMap(({ networks }) => networks)
        .filter((one) => !isOwn(one));
      for (const own of rule[near].flatMap(({ networks }) => networks).filter(isOwn)) {
        const known = farByOwn.get(own) ?? new Set();
        for (const one of far) known.add(one);
        farByOwn.set(own, known);
      }
    }
    return [...farByOwn.values()].reduce((sum, { size }) => sum + size, 0);
  });
  return (sides[0] ?? 0) + (sides[1] ?? 0);
}
