import {
  admitPeer,
  createClient,
  createId,
  foundCluster,
  includesScope,
  issueRecord,
  type JsonObject,
  type LiveRecord,
  operatorKeyFrom,
  type RecordKey,
  recordKey,
  revoke,
  rfc3339FromMs,
  rotateKey,
  type SignedRecord,
} from "@arctic/core";
import { signPolicy } from "@arctic/core/access";
import { serviceBody } from "@arctic/testkit/core/fixtures.ts";
import { createFakeCrypto } from "../fake-crypto.ts";
import type { SimPeer } from "../sim-peer.ts";
import { type Numbers, nameOf, pick, type RunState } from "./events.ts";

/** The input of an attack: the hostile member `by`, its victim, and a number that selects a variant. */
interface Attack {
  readonly state: RunState;
  readonly by: SimPeer;
  readonly victim: SimPeer;
  readonly number: number;
  readonly crypto: ReturnType<typeof createFakeCrypto>;
}

/** Attacks by name. Each returns the frames that the hostile member sends in addition to its node's own traffic. */
const ATTACKS: Readonly<Record<string, (attack: Attack) => readonly string[]>> = {
  "reports it as a duplicate": ({ victim, number }) => {
    const boots = [`${victim.index}-${victim.boots}`, number % 2 === 0 ? "another" : `${victim.index}-0`];
    return [1, 2, 3].map(() => JSON.stringify({ type: "duplicate", boots }));
  },
  "deletes its own peer record": (attack) => [push(own(attack, "peer", attack.by.identity.peerId, { deleted: true }))],
  "backdates its own records": (attack) => {
    const { by, state, number } = attack;
    const version = (state.world.now - (number % 40) * 86_400_000) * 1024;
    return [push(own(attack, "peer", by.identity.peerId, peerBodyOf(by), version), service(attack, version))];
  },
  "writes two records with one version": (attack) => {
    const version = attack.state.world.now * 1024;
    const id = attack.by.newServiceId(attack.state.world.now);
    return ["one", "other"].map((name) =>
      push(own(attack, "service", id, { body: serviceBody(attack.by.identity.peerId, { name }) }, version)),
    );
  },
  "writes many records at once": (attack) => {
    const records = Array.from({ length: attack.number % 8 === 0 ? 300 : 40 }, (_, index) =>
      own(attack, "app.junk", `id-${index}`, { body: {} }),
    );
    return [push(...records)];
  },
  "sends malformed records": ({ number }) => [
    push(...Array.from({ length: number % 30 }, () => ({ kind: "admission", id: "nobody" }))),
    '{"type":"push","records":[{}]}',
  ],
  "signs decisions with its peer key": (attack) => {
    const { state, victim, by } = attack;
    const at = rfc3339FromMs(state.world.now);
    const ended = { body: { reason: "hostile", revoked_at: at } };
    const clients = [...victim.node.cluster.clients.all()].map(({ clientId }) => clientId);
    return [
      push(
        own(attack, "revocation", victim.identity.peerId, ended),
        own(attack, "admission", by.identity.peerId, { body: { admitted_at: at } }),
        ...clients.map((id) => own(attack, "revocation", id, ended)),
      ),
    ];
  },
  "signs decisions with a new operator key": (attack) => {
    const { state, victim, by, crypto } = attack;
    const key = operatorKeyFrom(crypto, createId("svc", crypto, state.world.now), { now: state.world.now });
    const decider = state.world.decider(key);
    const { records } = foundCluster(decider, by.identity.peerId);
    return [push(...records, revoke(decider, victim.identity.peerId, "hostile"))];
  },
  "signs policy records without the right to": (attack) => {
    const { state, victim, by, crypto } = attack;
    const { clients } = victim.node.cluster;
    const stranger = operatorKeyFrom(crypto, createId("svc", crypto, state.world.now), { now: state.world.now });
    const limited = state.operators.all.filter(({ clientId }) => {
      const scopes = clients.get(clientId)?.scopes;
      return scopes !== undefined && !includesScope(scopes, "access.write");
    });
    const network = { cidr: "10.0.0.0/8", peer_ids: [by.identity.peerId], groups: [], masquerade: false };
    const records = [stranger, ...limited.flatMap(({ keys }) => keys)].flatMap((key) => [
      signPolicy(state.world.decider(key), "network:stolen", network),
      signPolicy(state.world.decider(key), "rule:r0", { from: ["all"], to: ["all"] }),
      signPolicy(state.world.decider(key), "rule:r1", undefined),
    ]);
    const asPeer = records
      .slice(0, 3)
      .map((record) => own(attack, "policy", record.id, { body: (record as LiveRecord).body }));
    return [push(...records, ...asPeer)];
  },
  "replays rules without their deletions": ({ state }) => [
    push(
      ...state.operators.held.filter(
        (record) => record.kind === "policy" && "body" in record && "value" in record.body,
      ),
    ),
  ],
  "replays decisions": ({ state, number }) => {
    const { held } = state.operators;
    const from = number % Math.max(1, held.length);
    return [push(...held.slice(from, from + 12))];
  },
  "signs decisions with a stolen, retired key": (attack) => {
    const { state, victim, by, number, crypto } = attack;
    const now = state.world.now;
    const { clients } = victim.node.cluster;
    const retired = state.operators.all.flatMap(({ keys }) =>
      keys.flatMap((key) => {
        const { opensUntil = now + 1, decidesUntil = 0 } = clients.key(key.keyId) ?? {};
        return opensUntil > now ? [] : [{ key, lastAt: Math.min(now, Math.floor(decidesUntil / 1024)) }];
      }),
    );
    const stolen = pick(retired, number);
    if (stolen === undefined) return [];
    // A member can backdate a decision with a stolen key, as docs/internals/protocol.md explains. Here only non-members try to
    // backdate, and the attempt must fail.
    const isMember = state.world.peers.some(({ node }) => node.peers.isMember(by.identity.peerId));
    const isBackdated = !isMember && stolen.lastAt > 0;
    const decider = { ...state.world.decider(stolen.key), now: isBackdated ? stolen.lastAt - (number % 1000) : now };
    const key = operatorKeyFrom(crypto, createId("svc", crypto, now), { now });
    const { clientId } = stolen.key;
    const made = [
      () => revoke(decider, victim.identity.peerId, "stolen"),
      () => createClient(decider, key, ["admin"]),
      () => rotateKey(decider, operatorKeyFrom(crypto, `again ${key.keyId}`, { clientId }), [clientId], 0),
      () => admitPeer(decider, by.identity.peerId),
      () => revoke(decider, pick([...clients.all()], number)?.clientId ?? clientId, "stolen"),
    ][number % 5]?.();
    if (made === undefined) return [];
    state.operators.signed.push(made);
    return [push(made)];
  },
  "stops sending to it for a while": ({ state, by, victim, number }) => {
    const way = `${by.index}>${victim.index}`;
    state.world.oneWayCuts.add(way);
    state.world.schedule.at(state.world.now + (number % 30_000), () => state.world.oneWayCuts.delete(way));
    return [];
  },
  "sends false hashes and standings": ({ state, by, crypto, number }) => {
    const random = (length: number) => Buffer.from(crypto.randomBytes(length)).toString("base64url");
    const hashes = { peers: random(32), services: random(32), others: random(32) };
    const buckets = Array.from({ length: 256 }, () => random(8));
    const head = { boot: number % 2 === 0 ? "liar" : `${by.index}-${by.boots}`, seq: 1e6 + (number % 1000) };
    const time = rfc3339FromMs(state.world.now);
    return [
      JSON.stringify({ type: "heartbeat", ...head, time, hashes, records: [] }),
      JSON.stringify({ type: "buckets", group: "others", hashes: buckets, is_answer: number % 2 === 0 }),
      JSON.stringify({ type: "guest", standing: (["unknown", "left", "revoked"] as const)[number % 3] }),
    ];
  },
  "floods it with pings": ({ number }) =>
    Array.from({ length: number % 50 }, (_, index) => `{"type":"ping","nonce":"${index}"}`),
};

export function attack(state: RunState, [a, b, c, number]: Numbers): string | undefined {
  const { world } = state;
  const by = pick([...world.hostile], a);
  const names = Object.keys(ATTACKS);
  const name = pick(names, b);
  if (by === undefined || name === undefined || !by.isUp) return undefined;
  const links = by.node.peers.list().flatMap(({ link, peerId }) => (link === undefined ? [] : [{ link, peerId }]));
  const at = pick(links, c);
  if (at === undefined) return undefined;
  const victim = world.peerNamed(at.peerId);
  const frames = ATTACKS[name]?.({ state, by, victim, number, crypto: createFakeCrypto(world.random.fork()) }) ?? [];
  // Sends to the victim, or to all neighbours.
  const recipients = number % 3 === 0 ? links : [at];
  for (const { link } of recipients) for (const frame of frames) world.inject(link, frame);
  return `${nameOf(by)} attacks ${nameOf(victim)}${recipients === links ? " and its other neighbours" : ""}: it ${name}`;
}

type Content = { readonly body: JsonObject } | { readonly deleted: true };

function own(
  { by, crypto, state }: Attack,
  kind: string,
  id: string,
  content: Content,
  version?: number,
): SignedRecord {
  const customerId = state.world.license.customer_id;
  const head = { kind, id, version: version ?? state.world.now * 1024, customerId };
  return issueRecord(crypto, by.identity, head, content);
}

function service(attack: Attack, version: number): SignedRecord {
  const id = attack.by.newServiceId(attack.state.world.now);
  return own(attack, "service", id, { body: serviceBody(attack.by.identity.peerId) }, version);
}

function peerBodyOf({ stored, identity }: SimPeer): Content {
  const key: RecordKey = recordKey({ kind: "peer", owner: identity.peerId, id: identity.peerId });
  const record = stored.get(key);
  return record !== undefined && "body" in record ? { body: record.body } : { deleted: true };
}

function push(...records: readonly object[]): string {
  return JSON.stringify({ type: "push", records });
}
