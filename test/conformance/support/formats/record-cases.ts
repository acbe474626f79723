import {
  admissionOf,
  by,
  crypto,
  hexFromBytes,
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
import { twin } from "@arctic/testkit/core/license-cases.ts";
import { kindTable } from "../../../../packages/core/src/kinds/kinds.ts";
import { contentHash, type SignedRecord } from "../../../../packages/core/src/registry/record.ts";
import { Registry } from "../../../../packages/core/src/registry/registry.ts";
import { createClient, rotateKey } from "../../../../packages/core/src/trust/sign-decision.ts";

const alice = identityOf("alice");
const bob = identityOf("bob");
const founder = operatorOf("founder");
const next = operatorOf("founder's next", founder.clientId);
const serviceId = serviceIdOf("web");
const live = recordOf(alice, "service", serviceId, { body: serviceBody(bob.peerId) });

export function recordVectors() {
  return {
    description:
      "Signed records. `valid`: shape and proof are valid; `hash` is SHA-256 of the signed bytes, hex. `refused`: with the code of the refusal. `order`: two records of one key, and the one that is kept. `digests`: registries and their three hashes, base64url.",
    valid: valid().map(({ name, record }) => ({ name, record, hash: hexFromBytes(contentHash(crypto, record)) })),
    refused: [...malformed(), ...unproven()],
    order: order(),
    digests: digests(),
  };
}

function valid(): { name: string; record: SignedRecord }[] {
  return [
    {
      name: "a peer's own record",
      record: recordOf(alice, "peer", alice.peerId, { body: peerBody("alice") }),
    },
    { name: "a service", record: live },
    { name: "the tombstone of a service", record: recordOf(alice, "service", serviceId, { deleted: true }) },
    { name: "an admission", record: admissionOf(founder, bob.peerId) },
    { name: "a new client", record: createClient(by(founder), operatorOf("ann"), ["peers.read"]) },
    { name: "a client's new key", record: rotateKey(by(founder), next, [founder.keyId]) },
    { name: "by a client's later key", record: admissionOf(next, bob.peerId) },
    { name: "a revocation", record: revocationOf(founder, bob.peerId) },
    {
      name: "an unknown kind",
      record: recordOf(alice, "app.note", "n-1", { body: { text: "häl😀lo", list: [1, null, true] } }),
    },
    { name: "an unknown durable kind", record: recordOf(alice, "app.note!", "n-1", { body: {} }) },
    {
      name: "a kind and an id at their longest",
      record: recordOf(alice, `${"k".repeat(63)}!`, "Az09._:-".repeat(16), { body: {} }),
    },
    { name: "a kind and an id at their shortest", record: recordOf(alice, "k", "n", { body: {} }) },
    { name: "the first version", record: recordOf(alice, "app.note", "n-1", { body: {} }, { version: 1 }) },
    { name: "the largest version", record: recordOf(alice, "app.note", "n-1", { body: {} }, { version: 2 ** 53 - 1 }) },
  ];
}

function malformed() {
  const of = (name: string, changes: Record<string, unknown>) => ({
    name,
    record: { ...live, ...changes },
    code: "record_malformed",
  });
  const without = (field: string) => Object.fromEntries(Object.entries(live).filter(([name]) => name !== field));
  return [
    ...["kind", "id", "owner", "key", "version", "customer_id", "signature", "body"].map((field) => ({
      name: `${field} is missing`,
      record: without(field),
      code: "record_malformed",
    })),
    of("both a body and a deletion", { deleted: true }),
    of("a deletion that is not true", { deleted: false }),
    { name: "a deletion that is a string", record: { ...without("body"), deleted: "true" }, code: "record_malformed" },
    {
      name: "a deletion with a body of null",
      record: { ...without("body"), deleted: true, body: null },
      code: "record_malformed",
    },
    of("a body that is a list", { body: [] }),
    of("version zero", { version: 0 }),
    of("a negative version", { version: -1 }),
    of("a version beyond the safe integers", { version: 2 ** 53 }),
    of("a version as text", { version: "1" }),
    of("an upper-case kind", { kind: "Service" }),
    of("an empty kind", { kind: "" }),
    of("a kind that is only a mark", { kind: "!" }),
    of("a kind of 64 characters", { kind: "k".repeat(64) }),
    of("a kind of 64 characters and its mark", { kind: `${"k".repeat(64)}!` }),
    of("a kind that begins with a digit", { kind: "1kind" }),
    of("a kind with a line break", { kind: "service\n" }),
    of("a kind that is not a string", { kind: 5 }),
    of("an id that is not a string", { id: 5 }),
    of("an id with a letter beyond ASCII", { id: "é" }),
    of("a key of 42 characters", { key: "A".repeat(42) }),
    of("a key that is not a string", { key: 5 }),
    of("a signature of 85 characters", { signature: "A".repeat(85) }),
    of("a signature that is not a string", { signature: 5 }),
    of("a body of null", { body: null }),
    of("a kind with the separator", { kind: "service|x" }),
    of("a kind with two marks", { kind: "app.note!!" }),
    of("an id with the separator", { id: "a|b" }),
    of("an empty id", { id: "" }),
    of("an id of 129 characters", { id: "x".repeat(129) }),
    of("an owner in lower case", { owner: live.owner.toLowerCase() }),
    of("an owner that is neither peer nor operator", { owner: serviceId }),
    of("a customer in lower case", { customer_id: live.customer_id.toLowerCase() }),
    of("a padded key", { key: `${live.key}=` }),
    of("a padded signature", { signature: `${live.signature}==` }),
  ];
}

function unproven() {
  const of = (name: string, changes: Record<string, unknown>) => ({
    name,
    record: { ...live, ...changes },
    code: "record_signature_invalid",
  });
  const tombstone = recordOf(alice, "service", serviceId, { deleted: true });
  const withoutBody = Object.fromEntries(Object.entries(live).filter(([name]) => name !== "body"));
  return [
    of("another kind", { kind: "app.note" }),
    of("another id", { id: serviceIdOf("other") }),
    of("a higher version", { version: live.version + 1 }),
    of("another customer", { customer_id: live.customer_id.replace(/.$/, (last) => (last === "0" ? "1" : "0")) }),
    of("another body", { body: serviceBody(alice.peerId) }),
    of("an additional field", { note: "added" }),
    of("another record's signature", { signature: tombstone.signature }),
    of("the signature in its second spelling", { signature: twin(live.signature) }),
    { name: "a key in its second spelling", record: { ...live, key: twin(live.key) }, code: "record_key_mismatch" },
    {
      name: "a deletion that the owner did not sign",
      record: { ...withoutBody, deleted: true },
      code: "record_signature_invalid",
    },
    {
      name: "another peer's key under the owner's id",
      record: { ...recordOf(bob, "service", serviceId, { body: serviceBody(alice.peerId) }), owner: alice.peerId },
      code: "record_key_mismatch",
    },
    {
      name: "another peer's id with the owner's key",
      record: { ...live, owner: bob.peerId },
      code: "record_key_mismatch",
    },
  ];
}

function order() {
  const at = (version: number, name = "web") =>
    recordOf(alice, "service", serviceId, { body: serviceBody(bob.peerId, { name }) }, { version });
  const dead = (version: number) => recordOf(alice, "service", serviceId, { deleted: true }, { version });
  const twins = [at(versionOf(NOW), "one"), at(versionOf(NOW), "two")] as const;
  const [larger, smaller] =
    Buffer.compare(contentHash(crypto, twins[0]), contentHash(crypto, twins[1])) > 0 ? twins : [twins[1], twins[0]];
  return [
    { name: "the higher version", kept: at(versionOf(NOW) + 1), beaten: at(versionOf(NOW)) },
    {
      name: "a tombstone over a live record of a lower version",
      kept: dead(versionOf(NOW) + 1),
      beaten: at(versionOf(NOW)),
    },
    {
      name: "a tombstone over a live record of a higher version",
      kept: dead(versionOf(NOW)),
      beaten: at(versionOf(NOW) + 5000),
    },
    { name: "a tombstone over a live record of its version", kept: dead(versionOf(NOW)), beaten: at(versionOf(NOW)) },
    { name: "the higher version of two tombstones", kept: dead(versionOf(NOW) + 1), beaten: dead(versionOf(NOW)) },
    {
      name: "the lower version of two decisions by an operator",
      kept: admissionOf(founder, bob.peerId, NOW - 5000),
      beaten: admissionOf(founder, bob.peerId, NOW),
    },
    { name: "the larger hash of two contents under one version", kept: larger, beaten: smaller },
  ];
}

function digests() {
  const peer = recordOf(alice, "peer", alice.peerId, { body: peerBody("alice") });
  return [
    { name: "nothing", records: [] },
    { name: "one service", records: [live] },
    { name: "one of each group", records: [peer, live, admissionOf(founder, bob.peerId)] },
    {
      name: "forty of one group",
      records: Array.from({ length: 40 }, (_, index) =>
        recordOf(alice, "service", serviceIdOf(`service ${index}`), { body: serviceBody(bob.peerId) }),
      ),
    },
  ].map(({ name, records }) => {
    const registry = new Registry(crypto, kindTable());
    for (const record of records) registry.put(record, contentHash(crypto, record));
    return { name, records, hashes: registry.hashes };
  });
}
