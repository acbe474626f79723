import { createTestCrypto } from "@arctic/testkit/core/crypto.ts";
import {
  admissionOf,
  by,
  CUSTOMER,
  clusterOf,
  customerIdOf,
  foundingOf,
  hashed,
  identityOf,
  NOW,
  operatorOf,
  peerBody,
  recordOf,
  revocationOf,
  serviceBody,
  serviceIdOf,
  versionOf,
} from "@arctic/testkit/core/fixtures.ts";
import { DAY_MS } from "../../../../packages/core/src/base/time.ts";
import { signedBytes } from "../../../../packages/core/src/crypto/signed.ts";
import type { JsonObject } from "../../../../packages/core/src/encoding/json.ts";
import type { SignedRecord } from "../../../../packages/core/src/registry/record.ts";
import { createClient, rotateKey } from "../../../../packages/core/src/trust/sign-decision.ts";
import { recordOfMixedOrderKey, signedOtherwise } from "../odd-signatures.ts";
import { FOUNDER, RECEIVER, STARTED_AT, validate } from "../receiver.ts";

const self = RECEIVER;
const alice = identityOf("alice");
const bob = identityOf("bob");
const gone = identityOf("gone");
const evil = identityOf("evil");
const stranger = identityOf("stranger");
const web = serviceIdOf("web");
const old = serviceIdOf("old");
const body = serviceBody(bob.peerId);
const service = (id: string, head: Parameters<typeof recordOf>[4] = {}, content: JsonObject = body) =>
  recordOf(alice, "service", id, { body: content }, head);
const note = (
  owner: typeof alice,
  id: string,
  head: Parameters<typeof recordOf>[4] = {},
  content: JsonObject = {},
  kind = "app.note",
) => recordOf(owner, kind, id, { body: content }, head);
const mixed = recordOfMixedOrderKey("mixed");

/** A client whose first key was replaced four days ago, and has been invalid for three days. */
const ann = operatorOf("ann");
const annsNext = operatorOf("ann's next", ann.clientId);
/** A client that was revoked two days ago. */
const cat = operatorOf("cat");
const unknown = operatorOf("nobody knows this one");
const newcomer = identityOf("newcomer").peerId;
const at = (operator: typeof ann, days: number) => by(operator, NOW - days * DAY_MS);

const HELD: readonly SignedRecord[] = [
  ...foundingOf(FOUNDER, self.peerId, alice.peerId, bob.peerId, gone.peerId, evil.peerId, mixed.owner),
  createClient(at(FOUNDER, 9), ann, ["admin"]),
  rotateKey(at(ann, 4), annsNext, [ann.keyId]),
  createClient(at(FOUNDER, 9), cat, ["admin"]),
  revocationOf(FOUNDER, cat.clientId, NOW - 2 * DAY_MS),
  recordOf(gone, "peer", gone.peerId, { deleted: true }),
  revocationOf(FOUNDER, evil.peerId),
  recordOf(bob, "peer", bob.peerId, { body: peerBody("bob") }),
  service(web),
  recordOf(alice, "service", old, { deleted: true }),
];

export interface ValidationCase {
  readonly name: string;
  readonly record: unknown;
  readonly code: string | null;
}

/** A receiver with its records, and its responses to records that arrive on a link. */
export function validationVectors() {
  return {
    description:
      "A receiver (`self`, started at `started_at_ms`, clock at `now_ms`) that holds `held`. `single`: one record in a frame; `code` is null if it is kept. `frames`: several; the refusals' codes in the order of their text, and the registry keys that became current, sorted. `guests`: the same if the sender is a guest, not a member.",
    self: self.peerId,
    cluster: clusterOf(FOUNDER),
    started_at_ms: STARTED_AT,
    now_ms: NOW,
    customer_id: CUSTOMER,
    held: HELD,
    single: [...kept(), ...refused(), ...firstFaultWins(), ...own()].map(({ name, record, code }) => {
      const found = validate(HELD, [record]).codes[0] ?? null;
      if (found !== code) throw new Error(`${name}: core says ${found}, the case says ${code}`);
      return { name, record, code };
    }),
    frames: frames().map(({ name, records }) => ({ name, records, ...validate(HELD, records) })),
    guests: guests().map(({ name, records }) => ({ name, records, ...validate(HELD, records, "guest") })),
  };
}

function kept(): ValidationCase[] {
  const of = (name: string, record: unknown) => ({ name, record, code: null });
  return [
    of("a member's record", service(serviceIdOf("new"))),
    of("a higher version", service(web, { at: NOW })),
    of("a tombstone of a lower version", recordOf(alice, "service", web, { deleted: true }, { at: NOW - DAY_MS })),
    of("a later tombstone", recordOf(alice, "service", old, { deleted: true }, { at: NOW })),
    of("an unknown kind", note(bob, "n-1")),
    of("a tombstone of an unknown kind", recordOf(bob, "app.note", "n-1", { deleted: true })),
    of("a body with an unknown value", service(serviceIdOf("quic"), {}, { ...body, transport_type: "quic" })),
    of("an unknown field of the envelope", resealed({ hint: [1, 2] })),
    of("36,500 days ahead", service(web, { at: NOW + 36_500 * DAY_MS })),
    of("30 days old", note(bob, "n-1", { at: NOW - 30 * DAY_MS })),
    of("a decision of 300 days", admissionOf(FOUNDER, stranger.peerId, NOW - 300 * DAY_MS)),
    of(
      "a durable record of an unknown kind, of 300 days",
      recordOf(bob, "app.note!", "n-1", { body: {} }, { at: NOW - 300 * DAY_MS }),
    ),
    of(
      "the tombstone of a peer, of 300 days",
      recordOf(bob, "peer", bob.peerId, { deleted: true }, { at: NOW - 300 * DAY_MS }),
    ),
    of("a durable record of a peer that left", note(gone, "n-1", {}, {}, "app.note!")),
    of("a durable record of a revoked peer", note(evil, "n-1", {}, {}, "app.note!")),
    of("a decision by a replaced key, from before its end", admissionOf(ann, newcomer, NOW - 3.5 * DAY_MS)),
    of("a decision by a client's later key", admissionOf(annsNext, newcomer)),
    of("a decision of an ended client, from before its end", admissionOf(cat, newcomer, NOW - 3 * DAY_MS)),
    of("a decision without effect, by a known key", revocationOf(ann, FOUNDER.clientId, NOW - 5 * DAY_MS)),
    of("a lower version of a decision", admissionOf(FOUNDER, alice.peerId, NOW - 5 * DAY_MS)),
    of("an unknown kind, by an operator", recordOf(FOUNDER, "app.note", "n-1", { body: {} })),
    of("signed bytes of exactly 8,192", sized(8192)),
    of("two contents under one version, the larger hash", twinsOfWeb().larger),
  ];
}

function refused(): ValidationCase[] {
  const of = (code: string, name: string, record: unknown) => ({ name, record, code });
  return [
    of("record_malformed", "not an object", 5),
    of("record_malformed", "version zero", { ...service(web), version: 0 }),
    of("record_foreign", "another customer", note(bob, "n-1", { customerId: customerIdOf("other") })),
    of("record_held", "already held", service(web)),
    of("record_held", "already held, with another valid signature", signedOtherwise(service(web), alice)),
    of("record_superseded", "a lower version", service(web, { at: NOW - DAY_MS })),
    of("record_superseded", "a live record after its tombstone, even with a higher version", service(old, { at: NOW })),
    of(
      "record_superseded",
      "an earlier tombstone",
      recordOf(alice, "service", old, { deleted: true }, { at: NOW - DAY_MS }),
    ),
    of("record_superseded", "two contents under one version, the smaller hash", twinsOfWeb().smaller),
    of("record_superseded", "a live record with the version of its tombstone", service(old)),
    of("record_key_mismatch", "another peer's key", { ...note(bob, "n-1"), owner: alice.peerId }),
    of("record_key_mismatch", "a key that does not decode", { ...note(bob, "n-1"), key: `${"A".repeat(42)}B` }),
    of("record_key_mismatch", "a key with torsion, validly signed", mixed),
    of("record_ahead", "more than 36,500 days ahead", note(bob, "n-1", { at: NOW + 36_500 * DAY_MS + 1 })),
    of(
      "record_ahead",
      "a decision more than 36,500 days ahead",
      admissionOf(FOUNDER, stranger.peerId, NOW + 36_501 * DAY_MS),
    ),
    of("record_too_old", "more than 30 days old", note(bob, "n-1", { version: versionOf(NOW - 30 * DAY_MS) - 1 })),
    of(
      "record_too_old",
      "a tombstone of more than 30 days",
      recordOf(bob, "app.note", "n-1", { deleted: true }, { at: NOW - 31 * DAY_MS }),
    ),
    of("record_owner_unknown", "a stranger's record", note(stranger, "n-1")),
    of("record_owner_unknown", "a decision by an unknown operator", admissionOf(unknown, bob.peerId)),
    of("record_owner_ended", "a decision by a replaced key, after its end", admissionOf(ann, newcomer)),
    of("record_owner_ended", "a decision of an ended client, after its end", admissionOf(cat, newcomer)),
    of("record_superseded", "a higher version of a decision", admissionOf(FOUNDER, alice.peerId, NOW)),
    of("record_malformed", "a decision by a peer", recordOf(alice, "admission", newcomer, { body: {} })),
    of("record_malformed", "a service by an operator", recordOf(FOUNDER, "service", web, { body })),
    of("record_owner_ended", "a record of a peer that left", note(gone, "n-1")),
    of("record_owner_ended", "a record of a revoked peer", note(evil, "n-1")),
    of(
      "record_id_refused",
      "a peer record under another id",
      recordOf(bob, "peer", alice.peerId, { body: peerBody("bob") }),
    ),
    of("record_id_refused", "a service under an id of another kind", recordOf(bob, "service", bob.peerId, { body })),
    of(
      "record_not_deletable",
      "the deletion of an admission",
      recordOf(FOUNDER, "admission", newcomer, { deleted: true }),
    ),
    of(
      "record_not_deletable",
      "the deletion of a revocation",
      recordOf(FOUNDER, "revocation", newcomer, { deleted: true }),
    ),
    of("record_malformed", "a body without a canonical form", { ...note(bob, "n-1"), body: nested(8) }),
    of("record_too_large", "signed bytes of 8,193", sized(8193)),
    of("record_signature_invalid", "another body", { ...note(bob, "n-1"), body: { x: 1 } }),
    of("record_signature_invalid", "a text that is not a signature", {
      ...note(bob, "n-1"),
      signature: "A".repeat(86),
    }),
  ];
}

/** If a record has two faults, the receiver reports the fault that it checks first. */
function firstFaultWins(): ValidationCase[] {
  const forged = { signature: "A".repeat(86) };
  const of = (code: string, name: string, record: unknown) => ({ name: `first fault: ${name}`, record, code });
  return [
    of("record_foreign", "another customer, then an unknown owner", {
      ...note(stranger, "n"),
      customer_id: customerIdOf("other"),
    }),
    of("record_superseded", "superseded, then another key", {
      ...service(web, { at: NOW - DAY_MS }),
      key: note(bob, "n").key,
    }),
    of("record_key_mismatch", "another key, then ahead", {
      ...note(stranger, "n", { at: NOW + 36_501 * DAY_MS }),
      key: note(bob, "n").key,
    }),
    of("record_ahead", "ahead, then an unknown owner", note(stranger, "n", { at: NOW + 36_501 * DAY_MS })),
    of("record_too_old", "too old, then an unknown owner", note(stranger, "n", { at: NOW - 31 * DAY_MS })),
    of("record_owner_unknown", "an unknown owner, then forged", { ...note(stranger, "n"), ...forged }),
    of("record_owner_ended", "an ended owner, then a wrong id", recordOf(gone, "service", gone.peerId, { body })),
    of("record_id_refused", "a wrong id, then forged", {
      ...recordOf(bob, "service", bob.peerId, { body }),
      ...forged,
    }),
    of("record_not_deletable", "not deletable, then forged", {
      ...recordOf(FOUNDER, "rotation", annsNext.keyId, { deleted: true }),
      ...forged,
    }),
    of("record_too_large", "too large, then forged", { ...sized(8193), ...forged }),
    of("record_superseded", "a lower version, then forged", { ...service(web, { at: NOW - DAY_MS }), ...forged }),
    of("record_signature_invalid", "a forgery with the held version is no evidence of equivocation", {
      ...twinsOfWeb().larger,
      ...forged,
    }),
  ];
}

function own(): ValidationCase[] {
  const mine = (at: number, content: { body: JsonObject } | { deleted: true } = { body: {} }) =>
    recordOf(self, "app.note", "mine", content, { at });
  return [
    { name: "own record from before this start: restored", record: mine(STARTED_AT - 1), code: null },
    { name: "own tombstone from before this start", record: mine(STARTED_AT - 1, { deleted: true }), code: null },
    { name: "own live record, 300 days old", record: mine(NOW - 300 * DAY_MS), code: null },
    { name: "own tombstone, 31 days old", record: mine(NOW - 31 * DAY_MS, { deleted: true }), code: null },
    {
      name: "own record from the instant of this start, never written here: accepted, and the owner is notified",
      record: mine(STARTED_AT),
      code: null,
    },
    {
      name: "forged own record from after this start",
      record: { ...mine(NOW), signature: "A".repeat(86) },
      code: "record_signature_invalid",
    },
  ];
}

function frames(): { name: string; records: readonly unknown[] }[] {
  const c = identityOf("c");
  const d = identityOf("d");
  const dan = operatorOf("dan");
  const eve = operatorOf("eve");
  return [
    { name: "nothing", records: [] },
    {
      name: "an admission after a record of the admitted peer",
      records: [note(c, "n"), admissionOf(FOUNDER, c.peerId)],
    },
    {
      name: "a chain of decisions, the last first",
      records: [
        note(d, "n"),
        admissionOf(dan, d.peerId),
        createClient(by(eve), dan, ["admin"]),
        createClient(by(FOUNDER), eve, ["admin"]),
      ],
    },
    {
      name: "a chain of decisions without its first one",
      records: [admissionOf(dan, d.peerId), createClient(by(eve), dan, ["admin"])],
    },
    {
      name: "a revocation is applied before a record of the revoked peer",
      records: [note(bob, "n"), revocationOf(FOUNDER, bob.peerId)],
    },
    {
      name: "valid and invalid records",
      records: [note(bob, "n"), 5, { ...note(bob, "m"), signature: "A".repeat(86) }, note(stranger, "n"), service(web)],
    },
    { name: "one record twice", records: [note(bob, "n"), note(bob, "n")] },
    {
      name: "two versions of one record, the lower first",
      records: [note(bob, "n", { at: NOW - 5 }), note(bob, "n", { at: NOW })],
    },
    {
      name: "two versions of one record, the higher first",
      records: [note(bob, "n", { at: NOW }), note(bob, "n", { at: NOW - 5 })],
    },
    { name: "20 faults are tolerated", records: [...Array.from({ length: 20 }, () => 5), note(bob, "n")] },
    {
      name: "the rest of the frame is skipped after the 21st fault",
      records: [...Array.from({ length: 21 }, () => 5), note(bob, "n")],
    },
  ];
}

/** Records from a guest. The receiver accepts all of them except decisions by keys that the API no longer accepts. */
function guests(): { name: string; records: readonly unknown[] }[] {
  const c = identityOf("c");
  return [
    { name: "its admission and its own record", records: [note(c, "n"), admissionOf(annsNext, c.peerId)] },
    { name: "an old decision by a replaced key", records: [admissionOf(ann, c.peerId, NOW - 5 * DAY_MS)] },
    { name: "an old decision of an ended client", records: [admissionOf(cat, c.peerId, NOW - 5 * DAY_MS)] },
    { name: "an old decision by a key that opens", records: [admissionOf(annsNext, c.peerId, NOW - 5 * DAY_MS)] },
  ];
}

function resealed(more: JsonObject): SignedRecord {
  const { signature: _, ...unsigned } = note(bob, "n-1");
  const crypto = createTestCrypto("seal");
  const object = { ...unsigned, ...more } as unknown as JsonObject;
  const signature = Buffer.from(crypto.sign(bob.secretKey, signedBytes("record", object))).toString("base64url");
  return { ...object, signature } as unknown as SignedRecord;
}

/** A record with this many signed bytes. */
function sized(bytes: number): SignedRecord {
  const bare = signedBytes("record", note(bob, "n-1", {}, { x: "" }) as unknown as JsonObject).length;
  return note(bob, "n-1", {}, { x: "x".repeat(bytes - bare) });
}

/**
 * Returns two records with the stored service's version but different content. One wins against the stored record, and
 * the other loses.
 */
function twinsOfWeb() {
  const held = hashed(service(web)).hash;
  const others = Array.from({ length: 64 }, (_, index) =>
    service(web, {}, serviceBody(bob.peerId, { name: `twin ${index}` })),
  );
  const larger = others.find((other) => Buffer.compare(hashed(other).hash, held) > 0);
  const smaller = others.find((other) => Buffer.compare(hashed(other).hash, held) < 0);
  if (larger === undefined || smaller === undefined) throw new Error("no twins were found");
  return { larger, smaller };
}

function nested(depth: number): JsonObject {
  return depth === 0 ? {} : { x: nested(depth - 1) };
}
