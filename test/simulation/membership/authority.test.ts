import { createRandom } from "@arctic/testkit/base/random.ts";
import { describe, expect, it } from "vitest";
import { createIdentity, type OperatorKey, operatorKeyFrom } from "../../../packages/core/src/identity/identity.ts";
import { kindTable } from "../../../packages/core/src/kinds/kinds.ts";
import { compareVersions } from "../../../packages/core/src/registry/merge.ts";
import { issueRecord, recordKey, type SignedRecord } from "../../../packages/core/src/registry/record.ts";
import { isDurable } from "../../../packages/core/src/registry/retention.ts";
import { Authority, type AuthorityInput } from "../../../packages/core/src/trust/authority.ts";
import { DECISION_KINDS, sortedDecisions } from "../../../packages/core/src/trust/decision.ts";
import {
  admitPeer,
  createClient,
  foundCluster,
  revoke,
  rotateKey,
} from "../../../packages/core/src/trust/sign-decision.ts";
import { createFakeCrypto } from "../fake-crypto.ts";

const crypto = createFakeCrypto(createRandom(1));
const customerId = `cust_${"0".repeat(26)}` as const;
const kinds = kindTable();
const START = Date.UTC(2026, 0, 1);

/** The founder creates the second operator, which creates the third. There are four peers. */
const [founder, second, third] = ["founder", "second", "third"].map((secret, index) =>
  operatorKeyFrom(crypto, secret, { now: START + index }),
) as [OperatorKey, OperatorKey, OperatorKey];
const peers = [0, 1, 2, 3].map((index) => createIdentity(crypto, START + index));
const [first, ...newcomers] = peers.map(({ peerId }) => peerId);
const by = (operator: OperatorKey, second: number) => ({ crypto, operator, customerId, now: START + second * 1000 });
const { clusterId, records: founding } = foundCluster(by(founder, 0), first as never);
const next = (secret: string, { clientId }: OperatorKey) => operatorKeyFrom(crypto, secret, { clientId });
const secondAgain = next("second again", second);
const thirdAgain = next("third again", third);

/** The decisions that all peers hold at the start. */
const BASE: readonly SignedRecord[] = [
  ...founding,
  createClient(by(founder, 1), second, ["admin"]),
  createClient(by(second, 2), third, ["admin"]),
  ...newcomers.slice(0, 2).map((peer, index) => admitPeer(by([founder, second][index] as OperatorKey, 3), peer)),
];

/** Later decisions. Some are valid, some are too late, and some are unauthorised. */
const DECISIONS: readonly SignedRecord[] = [
  admitPeer(by(third, 10), newcomers[2] as never),
  admitPeer(by(second, 20), newcomers[2] as never),
  revoke(by(second, 11), newcomers[0] as never, ""),
  revoke(by(third, 12), newcomers[1] as never, ""),
  revoke(by(third, 21), first as never, ""),
  revoke(by(founder, 15), second.clientId, ""),
  revoke(by(founder, 25), second.clientId, "", START + 5000),
  revoke(by(second, 13), third.clientId, "", START + 5000),
  revoke(by(second, 14), founder.clientId, ""),
  revoke(by(third, 14), second.clientId, ""),
  rotateKey(by(second, 16), secondAgain, [second.keyId], 0),
  rotateKey(by(founder, 17), next("second by founder", second), [second.keyId, secondAgain.keyId], 0),
  rotateKey(by(second, 18), thirdAgain, [third.keyId], 0),
  admitPeer(by(secondAgain, 22), newcomers[2] as never),
  issueRecord(crypto, peers[1] as never, { ...headOf("peer", 1), version: (START + 19_000) * 1024 }, { deleted: true }),
];

function headOf(kind: string, peer: number) {
  return { kind, id: peers[peer]?.peerId ?? "", customerId };
}

function authorityOf(records: Iterable<SignedRecord>, license: AuthorityInput["license"] = {}): Authority {
  const held = [...records];
  return new Authority({
    cluster: clusterId,
    license,
    decisions: sortedDecisions(held.filter(({ kind }) => DECISION_KINDS.has(kind))),
    left: held.flatMap(({ kind, owner }) => (kind === "peer" ? [owner as never] : [])),
    isConsented: () => true,
  });
}

/** A peer's records, accepted and dropped by the same rules as in core. */
type RecordsByKey = ReadonlyMap<string, SignedRecord>;

function taken(held: RecordsByKey, record: SignedRecord): RecordsByKey {
  const key = recordKey(record);
  const before = held.get(key);
  if (before !== undefined && compareVersions(record, before) <= 0) return held;
  const isHeldIn = (authority: Authority, one: SignedRecord) =>
    authority.isHeld(one, isDurable(kinds.get(one.kind), one)) === true;
  if (!isHeldIn(authorityOf(held.values()), record)) return held;
  const next = new Map(held).set(key, record);
  const authority = authorityOf(next.values());
  for (const [one, other] of next) if (!isHeldIn(authority, other)) next.delete(one);
  return next;
}

function nameOf(held: RecordsByKey): string {
  return [...held.values()]
    .map(({ signature }) => signature)
    .sort()
    .join();
}

/** Exchanges all records between two peers until neither peer changes. */
function exchanged(one: RecordsByKey, other: RecordsByKey): readonly [RecordsByKey, RecordsByKey] {
  let a = one;
  let b = other;
  for (let round = 0; round < 8; round += 1) {
    const before = `${nameOf(a)} ${nameOf(b)}`;
    for (const record of a.values()) b = taken(b, record);
    for (const record of b.values()) a = taken(a, record);
    if (`${nameOf(a)} ${nameOf(b)}` === before) return [a, b];
  }
  throw new Error("two peers do not converge within 8 exchanges");
}

function* subsets<T>(items: readonly T[], atMost: number): Generator<readonly T[]> {
  yield [];
  if (atMost > 0)
    for (const [index, item] of items.entries())
      for (const rest of subsets(items.slice(index + 1), atMost - 1)) yield [item, ...rest];
}

/** All states that the records can lead to, for every order of arrival. */
function statesAfter(
  records: readonly SignedRecord[],
  from: RecordsByKey,
  states = new Map<string, RecordsByKey>(),
): Map<string, RecordsByKey> {
  if (records.length === 0) states.set(nameOf(from), from);
  for (const [index, record] of records.entries())
    statesAfter(records.toSpliced(index, 1), taken(from, record), states);
  return states;
}

const base: RecordsByKey = new Map(BASE.map((record) => [recordKey(record), record]));

describe("cluster membership, for all small sets of decisions", () => {
  it("converges between two peers, whatever the order in which decisions arrived", () => {
    let pairs = 0;
    for (const records of subsets(DECISIONS, 3)) {
      const states = [...statesAfter(records, base).values(), base];
      for (const [index, one] of states.entries())
        for (const other of states.slice(index + 1)) {
          pairs += 1;
          const [a, b] = exchanged(one, other);
          if (nameOf(a) !== nameOf(b))
            expect([...a.values()], `after ${records.map(recordKey).join()}`).toEqual([...b.values()]);
        }
    }
    expect(pairs).toBeGreaterThan(500);
  });

  it("ignores decisions signed by peers, except that a peer can leave", () => {
    const standings = (authority: Authority) => peers.map(({ peerId }) => authority.standingOf(peerId));
    for (const records of subsets(DECISIONS, 2)) {
      const held = [...BASE, ...records];
      const before = standings(authorityOf(held));
      for (const [place, peer] of peers.entries()) {
        const forged = [...held, ...BASE].map(({ kind, id, version, ...rest }) =>
          issueRecord(
            crypto,
            peer,
            { kind, id, version, customerId },
            "body" in rest ? { body: rest.body } : { deleted: true },
          ),
        );
        const leaving = forged.filter(({ kind }) => kind === "peer");
        const after = standings(authorityOf([...held, ...forged.filter((record) => !leaving.includes(record))]));
        expect(after).toEqual(before);
        const left = standings(
          authorityOf([
            ...held,
            issueRecord(crypto, peer, { ...headOf("peer", place), version: 1 }, { deleted: true }),
          ]),
        );
        expect(left.toSpliced(place, 1)).toEqual(before.toSpliced(place, 1));
      }
    }
  });

  it("lets at most one of two operators revoke the other, and only the license revoke the founder", () => {
    const operators = [founder, second, third];
    for (const records of subsets(DECISIONS, 2)) {
      const held = [...BASE, ...records];
      const isEndedBy = (victim: OperatorKey, operator: OperatorKey) => {
        const authority = authorityOf([...held, revoke(by(operator, 4), victim.clientId, "")]);
        return authority.clients.get(victim.clientId)?.ended?.by === operator.clientId;
      };
      for (const one of operators)
        for (const other of operators)
          expect(one !== other && isEndedBy(one, other) && isEndedBy(other, one)).toBe(false);
      for (const operator of operators) expect(isEndedBy(founder, operator)).toBe(false);
      const ends = [{ id: founder.clientId, decisions_until: new Date(START + 9000).toISOString() }];
      expect(authorityOf(held, { ends }).clients.get(founder.clientId)?.ended?.by).toBe("license");
    }
  });
});
