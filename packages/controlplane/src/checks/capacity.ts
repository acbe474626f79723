/** Refuses a change that would give a gateway a plan that it cannot apply. A change that shrinks a plan always passes. Pure. */

import type { PeerId } from "@arctic/core";
import { Access, type Site } from "@arctic/core/access";
import { type Draft, itemsAfter, networksToEnforce, written } from "../resources/draft.ts";

/** The most paths of one gateway. A path leads from one gateway into one network of another, or to all its devices. */
export const MOST_PATHS = 20_000;

/** Returns the reason why the change set is too large for a gateway. */
export function capacityRefusal(draft: Draft, present: Access, nameOf: (peer: PeerId) => string): string | undefined {
  const { networks, devices, rules, servers } = draft;
  if (written<unknown>([...networks, ...devices, ...rules, ...servers]).length === 0) return undefined;
  const enrolled = present.networks.filter(({ enrolment }) => enrolment !== undefined);
  const all = [...networksToEnforce(draft), ...enrolled];
  const peers = [...new Set(all.flatMap(({ peer_ids }) => peer_ids))];
  const targets = peers.length + all.filter(({ device }) => device === undefined).length;
  if (peers.length * targets <= MOST_PATHS) return undefined;

  const rulesAfter = itemsAfter(draft.present.rules, rules);
  const after = new Access(all, rulesAfter, itemsAfter(draft.present.servers, servers), [], [], present.hosts);
  for (const [peer, count] of pathsByGateway(after))
    if (count > MOST_PATHS && count > (pathsByGateway(present).get(peer) ?? 0))
      return `${nameOf(peer)} would have ${count} paths between gateways and networks, but a gateway holds ${MOST_PATHS}: join adjacent networks into one CIDR, or narrow the rules`;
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
