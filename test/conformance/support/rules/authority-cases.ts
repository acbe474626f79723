import { by, clusterOf, crypto, identityOf, NOW, operatorOf, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { DAY_MS, HOUR_MS, rfc3339FromMs } from "../../../../packages/core/src/base/time.ts";
import type { JsonObject } from "../../../../packages/core/src/encoding/json.ts";
import type { ClientId, OwnerId, PeerId } from "../../../../packages/core/src/identity/id.ts";
import { peerIdFromKey } from "../../../../packages/core/src/identity/id.ts";
import type { OperatorKey } from "../../../../packages/core/src/identity/identity.ts";
import type { License } from "../../../../packages/core/src/license/license.ts";
import { isTombstone, type SignedRecord } from "../../../../packages/core/src/registry/record.ts";
import { Authority } from "../../../../packages/core/src/trust/authority.ts";
import type { Client } from "../../../../packages/core/src/trust/clients.ts";
import { isConsented } from "../../../../packages/core/src/trust/consent.ts";
import { sortedDecisions } from "../../../../packages/core/src/trust/decision.ts";
import type { Scope } from "../../../../packages/core/src/trust/scope.ts";
import {
  admitPeer,
  createClient,
  revoke,
  revokeKeepingRemovals,
  rotateKey,
} from "../../../../packages/core/src/trust/sign-decision.ts";

const [founder, ann, ben, cat] = ["founder", "ann", "ben", "cat"].map((name) => operatorOf(name)) as [
  OperatorKey,
  OperatorKey,
  OperatorKey,
  OperatorKey,
];
const outside = operatorOf("the license's operator");
const [p, q, r] = ["p", "q", "r"].map((name) => identityOf(name).peerId) as [PeerId, PeerId, PeerId];
/** A second peer id for p's key. */
const twin = peerIdFromKey(crypto, identityOf("p").publicKey, NOW);
const founded = createClient(by(founder, NOW - 30 * DAY_MS), founder, ["admin"]);

type Terms = Pick<License, "ends" | "operator" | "former_operators">;
interface AuthorityCase {
  readonly name: string;
  readonly decisions: readonly SignedRecord[];
  readonly license?: Terms;
  /** Peers whose own record is a tombstone. */
  readonly left?: readonly PeerId[];
}

/** The members and clients that result from a set of decisions. */
export function authorityVectors() {
  return {
    description:
      "`cluster`, the license's `ends`, `operator` and `former_operators`, the decisions, and `left` (the peers whose own record is a tombstone) are the input, in any order. The output is `members`, the `standings` of several peers (null: a stranger), and the `clients` in the order of their ids with their `keys`: `opens_until_ms` and `decides_until` (a version) are null if they have no end. Times are milliseconds.",
    cluster: clusterOf(founder),
    cases: cases().map(({ name, decisions, license = {}, left = [] }) => ({
      name,
      license,
      left,
      decisions,
      ...outcomeOf(decisions, license, left),
    })),
  };
}

export function outcomeOf(decisions: readonly SignedRecord[], license: Terms, left: readonly PeerId[]) {
  const authority = new Authority({
    cluster: clusterOf(founder),
    license,
    decisions: sortedDecisions(decisions),
    left,
    isConsented: (record) => isConsented(crypto, record),
  });
  return {
    members: [...authority.members()],
    standings: [p, twin, q, r].map((peer) => [peer, authority.standingOf(peer) ?? null]),
    clients: [...authority.clients.all()].map(shown).sort((a, b) => (a.client_id < b.client_id ? -1 : 1)),
  };
}

function shown({ clientId, scopes, madeBy, ended, keys }: Client) {
  const endless = (value: number) => (Number.isFinite(value) ? value : null);
  return {
    client_id: clientId,
    scopes: [...scopes].sort(),
    made_by: madeBy ?? null,
    ended_by: ended?.by ?? null,
    keys: keys.map(({ keyId, opensUntil, decidesUntil }) => ({
      key_id: keyId,
      opens_until_ms: endless(opensUntil),
      decides_until: endless(decidesUntil),
    })),
  };
}

/** Days before `NOW`. */
const ago = (days: number) => NOW - days * DAY_MS;
const at = (operator: OperatorKey, days: number) => by(operator, ago(days));
const made = (maker: OperatorKey, key: OperatorKey, days: number, ...scopes: Scope[]) =>
  createClient(at(maker, days), key, scopes.length === 0 ? ["admin"] : scopes);
const admitted = (operator: OperatorKey, peer: PeerId, days: number) => admitPeer(at(operator, days), peer);
const revoked = (operator: OperatorKey, id: PeerId | ClientId, days: number, untilDays?: number) =>
  revoke(at(operator, days), id, "test", untilDays === undefined ? undefined : ago(untilDays));

function cases(): AuthorityCase[] {
  const annsNext = operatorOf("ann's next", ann.clientId);
  const annsThird = operatorOf("ann's third", ann.clientId);
  const one = (name: string, ...decisions: SignedRecord[]): AuthorityCase => ({
    name,
    decisions: [founded, ...decisions],
  });
  const licensed = (name: string, license: Terms, ...decisions: SignedRecord[]): AuthorityCase => ({
    ...one(name, ...decisions),
    license,
  });
  const operator = { client_id: outside.clientId, public_key: Buffer.from(outside.publicKey).toString("base64url") };
  return [
    { name: "nothing", decisions: [] },
    { name: "an admission by a founder without its own record", decisions: [admitted(founder, p, 9)] },
    one("a founder and a peer", admitted(founder, p, 9)),
    one("an operator of another cluster", made(ben, ben, 9), admitted(ben, p, 8)),
    one("a client of a client admits", made(founder, ann, 9), made(ann, ben, 8), admitted(ben, p, 7)),
    one("decisions dated before the client's creation count, too", made(founder, ann, 5), admitted(ann, p, 7)),
    one("without the scope", made(founder, ann, 9, "services.write"), admitted(ann, p, 7)),
    one("with only the required scope", made(founder, ann, 9, "peers.write"), admitted(ann, p, 7), made(ann, ben, 7)),
    one(
      "no client has more scopes than its maker",
      made(founder, ann, 9, "credentials.write", "peers.read"),
      made(ann, ben, 8, "peers.read"),
      made(ann, cat, 8, "peers.write"),
    ),
    one(
      "a client with peers.own admits its own peers only, and revokes these",
      made(founder, ann, 9, "peers.own"),
      made(founder, ben, 9, "peers.own"),
      admitPeer(at(ann, 8), identityOf("p")),
      admitPeer(at(ben, 8), identityOf("q")),
      admitted(ann, r, 8),
      revoked(ann, p, 7),
      revoked(ann, q, 7),
    ),
    one(
      "a peer belongs to the first client that it agreed to",
      made(founder, ann, 9, "peers.own"),
      made(founder, ben, 9, "peers.own"),
      admitPeer(at(ben, 7), identityOf("p")),
      admitPeer(at(ann, 8), identityOf("p")),
      revoked(ben, p, 6),
    ),
    one("an unknown scope", unknownScope()),
    one("a key that consented to another decider", borrowed(made(founder, ben, 9), ann, "credential", ben.clientId)),
    one(
      "created by two clients: the first one in the traversal counts",
      made(founder, ann, 9),
      made(founder, ben, 8),
      made(ben, cat, 7),
      made(ann, cat, 6),
    ),
    one("a revocation whose body is not understood", admitted(founder, p, 9), odd("revocation", p)),
    one("an admission whose body is not understood", odd("admission", p)),
    one(
      "revoked by a client above it: earlier decisions count",
      made(founder, ann, 9),
      admitted(ann, p, 8),
      admitted(ann, q, 6),
      revoked(founder, ann.clientId, 7),
    ),
    one(
      "revoked from an earlier instant: the clients that it created stay",
      made(founder, ann, 20),
      made(ann, ben, 16),
      admitted(ann, p, 15),
      admitted(ben, q, 6),
      admitted(ann, r, 13),
      revoked(founder, ann.clientId, 7, 14),
    ),
    one(
      "the same key revokes a client again, from an earlier instant",
      made(founder, ann, 20),
      admitted(ann, p, 15),
      admitted(ann, q, 12),
      admitted(ann, r, 9),
      revoked(founder, ann.clientId, 7),
      revoked(founder, ann.clientId, 6, 14),
    ),
    one(
      "a client cannot revoke one beside or above it",
      made(founder, ann, 9),
      made(founder, ben, 9),
      revoked(ann, ben.clientId, 5),
      revoked(ben, ann.clientId, 6),
      revoked(ann, founder.clientId, 7),
    ),
    one(
      "a revoked client cannot revoke others afterwards",
      made(founder, ann, 9),
      made(ann, ben, 8),
      revoked(founder, ann.clientId, 5),
      revoked(ann, ben.clientId, 4),
    ),
    one(
      "the earlier of two revocations is reported",
      made(founder, ann, 9),
      made(ann, ben, 8),
      revoked(founder, ben.clientId, 4),
      revoked(ann, ben.clientId, 5),
    ),
    one(
      "a client rotates: both keys decide for a day",
      made(founder, ann, 9),
      rotateKey(at(ann, 5), annsNext, [ann.keyId]),
      admitted(ann, p, 4.5),
      admitted(ann, q, 3.5),
      admitted(annsNext, r, 3),
    ),
    one(
      "a client above replaces a key at once, and the replaced key cannot rotate",
      made(founder, ann, 9),
      rotateKey(at(founder, 5), annsNext, [ann.keyId], 0),
      rotateKey(at(ann, 4), annsThird, [annsNext.keyId], 0),
      admitted(annsNext, p, 3),
      admitted(annsThird, q, 3),
    ),
    one(
      "a client beside another cannot rotate its key",
      made(founder, ann, 9),
      made(founder, ben, 9),
      rotateKey(at(ben, 5), annsNext, [ann.keyId]),
    ),
    one(
      "a replaced key does not end before the rotation",
      made(founder, ann, 9),
      admitted(ann, p, 8),
      rotateKey(at(ann, 5), annsNext, [ann.keyId], -400 * DAY_MS),
      admitted(ann, q, 4),
    ),
    one("a revoked peer", admitted(founder, p, 9), admitted(founder, q, 9), revoked(founder, p, 3)),
    one(
      "revoked without the scope",
      admitted(founder, p, 9),
      made(founder, ann, 9, "credentials.write"),
      revoked(ann, p, 3),
    ),
    one(
      "revoked, and admitted again",
      admitted(founder, p, 9),
      revoked(founder, p, 3),
      made(founder, ann, 2),
      admitted(ann, p, 1),
    ),
    { ...one("a peer that left", admitted(founder, p, 9), admitted(founder, q, 9)), left: [p] },
    {
      ...one("a revocation takes precedence over leaving", admitted(founder, p, 9), revoked(founder, p, 3)),
      left: [p],
    },
    one(
      "revoking one id of a key revokes its other ids, too",
      admitted(founder, p, 9),
      admitted(founder, twin, 9),
      revoked(founder, p, 3),
    ),
    licensed("the license ends a peer", { ends: [{ id: p }] }, admitted(founder, p, 9), admitted(founder, q, 9)),
    licensed(
      "the license ends a client: none of its decisions count",
      { ends: [{ id: ann.clientId }] },
      made(founder, ann, 9),
      admitted(ann, p, 8),
    ),
    licensed(
      "the license ends the founder, up to an instant, and names an operator",
      { ends: [{ id: founder.clientId, decisions_until: rfc3339FromMs(ago(7)) }], operator },
      admitted(founder, p, 9),
      admitted(founder, q, 6),
      revoked(founder, p, 5),
      admitted(outside, r, 4),
    ),
    licensed(
      "the license's operator is above the founder",
      { operator },
      admitted(founder, p, 9),
      revoked(founder, outside.clientId, 8),
      revoked(outside, founder.clientId, 5),
      admitted(founder, q, 4),
    ),
    ...recoveryCases(),
  ];
}

function recoveryCases(): AuthorityCase[] {
  const keeping = (days: number, untilDays: number) =>
    revokeKeepingRemovals(at(founder, days), ann.clientId, "test", ago(untilDays));
  const named = ({ clientId, publicKey }: OperatorKey) => ({
    client_id: clientId,
    public_key: Buffer.from(publicKey).toString("base64url"),
  });
  const stolen = [
    ...[founded, made(founder, ann, 20), made(ann, ben, 19), admitted(founder, p, 19), admitted(founder, q, 19)],
    ...[revoked(ann, p, 8), revoked(ann, ben.clientId, 8), admitted(ann, r, 8), revoked(ann, q, 4)],
  ];
  const annsNext = operatorOf("ann's next", ann.clientId);
  const rotation = rotateKey(at(ann, 15), annsNext, [ann.clientId]);
  const end = { id: ann.clientId, decisions_until: rfc3339FromMs(ago(9)), removals_until: rfc3339FromMs(ago(5)) };
  return [
    { name: "a client's removals count up to removals_until", decisions: [...stolen, keeping(5, 9)] },
    { name: "a second revocation does not extend the removals", decisions: [...stolen, keeping(5, 7), keeping(2, 9)] },
    {
      name: "a second revocation undoes the removals",
      decisions: [...stolen, keeping(5, 9), revoked(founder, ann.clientId, 2, 9)],
    },
    {
      name: "the removals of a replaced key end with that key",
      decisions: [...stolen, rotation, revoked(annsNext, q, 8), keeping(5, 9)],
    },
    { name: "the license keeps a client's removals", decisions: stolen, license: { ends: [end] } },
    {
      name: "a former operator is below the license's operator, and above the founder",
      license: { operator: named(cat), former_operators: [named(outside)] },
      decisions: [
        founded,
        admitted(outside, p, 9),
        revoked(outside, founder.clientId, 8),
        revoked(outside, cat.clientId, 7),
        revoked(cat, outside.clientId, 6),
        admitted(outside, q, 5),
      ],
    },
  ];
}

function unknownScope(): SignedRecord {
  const record = made(founder, ann, 9, "peers.read");
  const body = { ...bodyOf(record), scopes: ["urn:tillered:arctic:peers.read", "of.tomorrow"] };
  return recordOf(founder, "credential", ann.clientId, { body }, { at: ago(9) });
}

/** The body of one operator's decision, signed by another. */
function borrowed(record: SignedRecord, thief: OperatorKey, kind: string, id: OwnerId): SignedRecord {
  return recordOf(thief, kind, id, { body: bodyOf(record) }, { at: ago(8) });
}

function bodyOf(record: SignedRecord): JsonObject {
  if (isTombstone(record)) throw new Error("the decision is a tombstone");
  return record.body;
}

function odd(kind: string, id: PeerId): SignedRecord {
  return recordOf(founder, kind, id, { body: { of: "tomorrow" } }, { at: NOW - HOUR_MS });
}
