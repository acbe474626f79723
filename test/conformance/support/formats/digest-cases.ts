import {
  admissionOf,
  crypto,
  hashed,
  hexFromBytes,
  identityOf,
  operatorOf,
  peerBody,
  recordOf,
  revocationOf,
  serviceBody,
  serviceIdOf,
} from "@arctic/testkit/core/fixtures.ts";
import { base64urlFromBytes } from "../../../../packages/core/src/encoding/base64url.ts";
import { kindTable } from "../../../../packages/core/src/kinds/kinds.ts";
import { bucketHashes } from "../../../../packages/core/src/node/dissemination/anti-entropy.ts";
import { DIGEST_GROUPS } from "../../../../packages/core/src/registry/kind.ts";
import { recordKey, type SignedRecord } from "../../../../packages/core/src/registry/record.ts";
import { Registry } from "../../../../packages/core/src/registry/registry.ts";

const alice = identityOf("alice");
const bob = identityOf("bob");
const carol = identityOf("carol");
const founder = operatorOf("founder");
const service = (label: string) => recordOf(alice, "service", serviceIdOf(label), { body: serviceBody(bob.peerId) });
const note = (id: string, kind = "app.note") => recordOf(bob, kind, id, { body: { id } });

/** Registries with their hashes, and the hashes of their non-empty buckets. */
export function digestVectors() {
  return {
    description:
      "`places`: a record's group, registry key, bucket, and entry (hex). `registries`: records, the three hashes, and the first 8 bytes (base64url) of the hashes of the buckets that are not empty; `empty_bucket` is that of all others.",
    empty_bucket: base64urlFromBytes(crypto.sha256(new Uint8Array()).subarray(0, 8)),
    places: [service("web"), recordOf(alice, "peer", alice.peerId, { deleted: true }), note("n-1", "app.note!")].map(
      place,
    ),
    registries: [
      registry("nothing", []),
      registry("a tombstone counts like a live record", [
        recordOf(alice, "service", serviceIdOf("web"), { deleted: true }),
      ]),
      registry("every kind", [
        recordOf(alice, "peer", alice.peerId, { body: peerBody("alice") }),
        service("web"),
        admissionOf(founder, bob.peerId),
        revocationOf(founder, carol.peerId),
        note("n-1"),
        note("n-2", "zzz.unknown!"),
      ]),
      registry("several in one bucket", inOneBucket()),
    ],
  };
}

function place(record: SignedRecord) {
  const { hash } = hashed(record);
  const held = new Registry(crypto, kindTable()).put(record, hash);
  return {
    record,
    group: held.group,
    key: recordKey(record),
    bucket: held.bucket,
    content_hash: hexFromBytes(hash),
  };
}

/** Returns notes whose keys all fall into one bucket, to test the order within a bucket. */
function inOneBucket(): SignedRecord[] {
  const bucketOf = (record: SignedRecord) => crypto.sha256(new TextEncoder().encode(recordKey(record)))[0];
  const all = Array.from({ length: 1200 }, (_, index) => `n-${index}`);
  const first = note("n-0");
  return all
    .filter((id) => bucketOf({ ...first, id } as SignedRecord) === bucketOf(first))
    .slice(0, 4)
    .map((id) => note(id));
}

function registry(name: string, records: readonly SignedRecord[]) {
  const made = new Registry(crypto, kindTable());
  for (const record of records) made.put(record, hashed(record).hash);
  const empty = base64urlFromBytes(crypto.sha256(new Uint8Array()).subarray(0, 8));
  const buckets = Object.fromEntries(
    DIGEST_GROUPS.map((group) => [
      group,
      Object.fromEntries(bucketHashes(made, group).flatMap((hash, bucket) => (hash === empty ? [] : [[bucket, hash]]))),
    ]),
  );
  return { name, records, hashes: made.hashes, buckets };
}
