import {
  isId,
  isOperatorKeyId,
  type LiveRecord,
  licenseHash,
  recordKey,
  type SignedRecord,
  subjectOf,
} from "@arctic/core";
import { Policy, type Rule } from "@arctic/core/access";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { createFakeCrypto } from "../fake-crypto.ts";
import type { SimPeer } from "../sim-peer.ts";
import { nameOf, type RunState } from "./events.ts";
import { isOpenTo } from "./operators.ts";

const crypto = createFakeCrypto(createRandom(0));

/** Lists the violations that remain after partitions have healed. Empty if the peers have converged. */
export function violationsOf(state: RunState): string[] {
  const { world } = state;
  const honest = world.peers.filter((peer) => !world.hostile.has(peer));
  if (honest.some(({ isUp }) => !isUp)) return ["a host is down"];
  const members = honest.filter(({ node }) => node.cluster.standing === "member");
  const nonMembers = honest.filter((peer) => !members.includes(peer));
  return [
    ...nonMembers.flatMap((peer) =>
      isRightlyExcluded(state, peer) ? [] : [`${nameOf(peer)} lost its right to write`],
    ),
    ...disagreements(members, world.now),
    ...lockedOut(state, members),
    ...members.flatMap((peer) => wrongPolicy(state, peer)),
  ];
}

/**
 * Finds pairs of members of one cluster that cannot recognise each other, so that an operator has to readmit one of
 * them. There are two causes:
 * - The key that admitted a peer was replaced before the admission spread. A thief of that key could make the same
 *   claim.
 * - The peer that introduced the two members was gone before they learned each other's address.
 *
 * A pair that names the same peer twice means that the peer lost its own membership.
 */
export function cutOff(state: RunState): (readonly [SimPeer, SimPeer])[] {
  const { operators, world } = state;
  const honest = world.peers.filter((peer) => !world.hostile.has(peer));
  const members = honest.filter(({ node }) => node.cluster.standing === "member");
  const nonMembers = honest.filter(
    (peer) => peer.node.cluster.standing === "unknown" && !isRightlyExcluded(state, peer),
  );
  const unheard = nonMembers.filter(({ node, identity: { peerId } }) =>
    operators.held.every(
      ({ id, owner, kind, signature }) =>
        kind !== "admission" ||
        id !== peerId ||
        !isOpenTo(node, owner as never, world.now) ||
        !members.some((peer) => peer.stored.get(recordKey({ kind, owner, id }))?.signature === signature),
    ),
  );
  const strangers = members.flatMap((peer) =>
    members
      .filter(({ identity, node }) => {
        const isKnown = peer.node.peers.get(identity.peerId)?.standing ?? "unknown";
        return node.cluster.id === peer.node.cluster.id && identity !== peer.identity && isKnown === "unknown";
      })
      .filter(
        (stranger) => !canProve(stranger, peer, world.now) || !(canFind(peer, stranger) || canFind(stranger, peer)),
      )
      .map((stranger) => [peer, stranger] as const),
  );
  return [...unheard.map((peer) => [peer, peer] as const), ...strangers];
}

function canFind({ node }: SimPeer, { identity: { peerId } }: SimPeer): boolean {
  const { provenAddresses = [] } = node.peers.get(peerId) ?? {};
  return provenAddresses.length > 0 || node.registry.get("peer", peerId, peerId) !== undefined;
}

/** Whether a peer holds a chain of decisions that proves its membership to `to`, which does not know the peer. */
function canProve({ node, identity }: SimPeer, to: SimPeer, now: number): boolean {
  const held = [...node.registry.all()].filter(({ owner }) => isOperatorKeyId(owner));
  const isProvable = (id: string, seen: readonly string[]): boolean =>
    held.some(
      ({ id: named, owner }) =>
        named === id &&
        !seen.includes(owner) &&
        (isOpenTo(to.node, owner as never, now) || isProvable(owner, [...seen, owner])),
    );
  return isProvable(identity.peerId, []);
}

/** Finds members of one cluster that do not recognise each other as members, or that hold different records. */
function disagreements(members: readonly SimPeer[], now: number): string[] {
  return members.flatMap((peer, index) => {
    const first = members.find(
      (other) => other.node.cluster.id === peer.node.cluster.id && (other === peer || !areSevered(peer, other, now)),
    );
    const ghost = members.find((other) => isCountedBy(peer, other) && !isCountedBy(other, peer));
    if (ghost !== undefined && !areSevered(peer, ghost, now))
      return [`${nameOf(peer)} counts ${nameOf(ghost)} as a member, but not the other way round`];
    if (first === undefined || members.indexOf(first) === index) return [];
    const its = viewOf(first);
    const theirs = viewOf(peer);
    const part = Object.keys(its).find((name) => its[name] !== theirs[name]);
    return part === undefined
      ? []
      : [`${nameOf(first)} and ${nameOf(peer)} differ in ${part}: ${differenceOf(first, peer)}`];
  });
}

/** Checks that the last authorised change to each rule is in force, and that nothing else is. */
function wrongPolicy({ operators }: RunState, peer: SimPeer): string[] {
  const { networks, rules } = new Policy(peer.node);
  const held = new Set([...peer.node.registry.all()].map(({ signature }) => signature));
  const changes = operators.signed
    .filter((record) => record.kind === "policy" && held.has(record.signature))
    .filter((record) => peer.node.cluster.clients.deciderOf(record, "access.write") !== undefined)
    .sort((a, b) => a.version - b.version) as LiveRecord[];
  const isRight = (name: string): boolean => {
    const own = changes.filter(({ id }) => id.endsWith(`:rule:${name}`));
    const last = own.filter(({ version }) => version === own.at(-1)?.version);
    const ports = last.map(({ body }) => (body.value as Rule | undefined)?.ports?.join() ?? "deleted");
    const rule = rules.find((one) => one.name === name);
    return (ports.length === 0 ? ["deleted"] : ports).includes(rule === undefined ? "deleted" : String(rule.ports));
  };
  const wrong = [...networks.map(({ name }) => name), ...["r0", "r1"].filter((name) => !isRight(name))];
  return wrong.map((name) => `${nameOf(peer)} does not have ${name} as its operators left it`);
}

function isCountedBy(peer: SimPeer, other: SimPeer): boolean {
  return other === peer || peer.node.peers.isMember(other.identity.peerId);
}

/**
 * Whether a revocation separated two peers permanently. The revoked peer cannot learn of the revocation if neither
 * peer knows the other's address, or if the key that signed the revocation was replaced.
 */
function areSevered(one: SimPeer, other: SimPeer, now: number): boolean {
  const isRevoked = (peer: SimPeer, victim: SimPeer) =>
    peer.node.peers.get(victim.identity.peerId)?.standing === "revoked";
  if (!isRevoked(one, other) && !isRevoked(other, one)) return false;
  if (!canFind(one, other) && !canFind(other, one)) return true;
  const isUnheard = (peer: SimPeer, victim: SimPeer) =>
    [...peer.node.registry.all()].every(
      ({ kind, id, owner }) =>
        kind !== "revocation" || id !== victim.identity.peerId || !isOpenTo(victim.node, owner as never, now),
    );
  return isUnheard(one, other) && isUnheard(other, one);
}

function viewOf({ node, identity }: SimPeer): Readonly<Record<string, string>> {
  const { cluster, peers, registry } = node;
  const others = peers.list().flatMap(({ peerId, standing }) => (standing === "member" ? [peerId] : []));
  const clients = [...cluster.clients.all()].map(({ clientId, scopes, madeBy, ended, keys }) => [
    clientId,
    scopes,
    madeBy,
    ended,
    keys.map(({ keyId, opensUntil, decidesUntil }) => [keyId, opensUntil, String(decidesUntil)]),
  ]);
  return {
    members: [identity.peerId, ...others].sort().join(),
    license: licenseHash(crypto, cluster.license),
    clients: JSON.stringify(clients.sort()),
    services: registry
      .live("service")
      .map(({ id, version }) => `${id} ${version}`)
      .join(),
    rules: JSON.stringify(new Policy(node).rules),
    records: JSON.stringify(registry.hashes),
  };
}

/**
 * Finds peers that no longer accept one of their cluster's operators, although no decision or license ended that
 * operator's client.
 */
function lockedOut({ operators, world }: RunState, members: readonly SimPeer[]): string[] {
  return operators.all.flatMap(({ clientId, keys }, index) =>
    members.flatMap(({ node }, place) => {
      const client = node.cluster.clients.get(clientId);
      if (client === undefined || keys.some(({ keyId }) => isOpenTo(node, keyId, world.now))) return [];
      const isEnded =
        operators.signed.some(({ kind, id }) => kind === "revocation" && subjectOf(id) === clientId) ||
        (node.cluster.license.ends ?? []).some(({ id }) => id === clientId);
      return isEnded ? [] : [`${nameOf(members[place])} no longer accepts client ${index}`];
    }),
  );
}

/** Whether a peer is correctly excluded: it left, it was revoked, or all its admissions are void. */
function isRightlyExcluded({ left, operators, world }: RunState, peer: SimPeer): boolean {
  const { cluster } = peer.node;
  const mark = fingerprintOf(peer.identity.peerId);
  if (cluster.standing === "left") return left.has(peer);
  if (cluster.standing === "revoked")
    return (
      operators.signed.some(
        ({ kind, id }) => kind === "revocation" && isId("peer", id) && fingerprintOf(id) === mark,
      ) || (world.license.ends ?? []).some(({ id }) => isId("peer", id) && fingerprintOf(id) === mark)
    );
  const admissions = operators.held.filter(({ kind, id }) => kind === "admission" && id === peer.identity.peerId);
  return admissions.every((admission) => isVoid(operators.held, peer, admission));
}

/** Whether a decision is void: its key had already expired, or no valid decision created the key. */
function isVoid(held: readonly SignedRecord[], peer: SimPeer, { owner, version }: SignedRecord): boolean {
  const key = peer.node.cluster.clients.key(owner as never);
  if (key !== undefined) return version > key.decidesUntil;
  return held
    .filter((maker) => maker.id === owner && maker.owner !== owner)
    .every((maker) => isVoid(held, peer, maker));
}

/** The part of a peer id that depends only on the key. */
function fingerprintOf(id: string): string {
  return id.slice(-16);
}

/** Returns up to four records that only one of the two peers holds. */
function differenceOf(one: SimPeer, other: SimPeer): string {
  const heldBy = ({ node }: SimPeer) =>
    new Map([...node.registry.all()].map((record) => [record.signature, `${recordKey(record)} ${record.version}`]));
  const its = heldBy(one);
  const theirs = heldBy(other);
  const alone = [...its].filter(([signature]) => !theirs.has(signature)).map(([, text]) => `${nameOf(one)} ${text}`);
  const missing = [...theirs]
    .filter(([signature]) => !its.has(signature))
    .map(([, text]) => `${nameOf(other)} ${text}`);
  return [...alone, ...missing].slice(0, 4).join(", ") || "nothing";
}
