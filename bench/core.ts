import { createPublicKey, generateKeyPairSync, type KeyObject, sign, verify } from "node:crypto";
import { canonicalJson, createIdentity, type SignedRecord, verifySignature } from "@arctic/core";
import { oneMissing } from "./support/core-anti-entropy.ts";
import { bigRegistry } from "./support/core-registry.ts";
import { crypto, identities, services } from "./support/fixtures.ts";
import { NodePair } from "./support/node-pair.ts";
import { mediansOf, type Row, report, row } from "./support/report.ts";

const CHECKS = 4000;
const RECORDS = 10_000;

/** Operations per second, if `work` performs `count` of them. */
function rateOf(count: number, work: () => void): number {
  const startedAt = performance.now();
  work();
  return (count * 1000) / (performance.now() - startedAt);
}

/** Compares the strict signature check with node:crypto alone. The keys are parsed before. */
function signatureChecks(): Row {
  const identity = createIdentity(crypto, 0);
  const message = crypto.randomBytes(400);
  const signature = crypto.sign(identity.secretKey, message);
  const bare = generateKeyPairSync("ed25519");
  const bareSignature = sign(null, message, bare.privateKey);
  const [ours = 0, rival = 0] = mediansOf(
    5,
    () => rateOf(CHECKS, () => repeat(CHECKS, () => verifySignature(identity.publicKey, message, signature, crypto))),
    () => rateOf(CHECKS, () => repeat(CHECKS, () => verify(null, message, bare.publicKey, bareSignature))),
  );
  return row("signature checks, node:crypto behind the strict rule", "checks/s", ours, "bare crypto.verify", rival, {
    atLeast: 0.9,
  });
}

/**
 * Merges new records through `handle`, from parsing to storing, and compares that with verifying the signatures of the
 * same records alone.
 */
function merging(): Row[] {
  const owners = identities(10);
  const records = services(owners, RECORDS);
  const frames = chunksOf(records, 400).map(pushOf);
  const keyByText = new Map<string, KeyObject>(owners.map((owner) => [owner.peerId, keyObject(owner.publicKey)]));
  const jobs = records.map(({ signature, ...record }) => ({
    key: keyByText.get(record.owner),
    message: Buffer.from(`arctic/record/v1\u0000${canonicalJson(record)}`),
    signature: Buffer.from(signature, "base64url"),
  }));
  const merged = (pair: NodePair) => {
    if (pair.b.registry.live("service").length !== RECORDS) throw new Error("not every record was merged");
  };
  const [alone = 0, rival = 0] = mediansOf(
    3,
    () => {
      const pair = new NodePair([], [], owners);
      const rate = rateOf(RECORDS, () => {
        for (const frame of frames) pair.receive(frame);
      });
      merged(pair);
      return rate;
    },
    () =>
      rateOf(RECORDS, () => {
        for (const { key, message, signature } of jobs)
          if (key === undefined || !verify(null, message, key, signature)) throw new Error("a signature is wrong");
      }),
  );
  const bare = "bare crypto.verify of the same";
  return [row("10,000 new records merged", "records/s", alone, bare, rival, { atLeast: 0.6 })];
}

const pushOf = (records: readonly SignedRecord[]) => JSON.stringify({ type: "push", records });

function chunksOf<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, index) =>
    items.slice(index * size, (index + 1) * size),
  );
}

function keyObject(raw: Uint8Array): KeyObject {
  const key = Buffer.concat([Buffer.from("302a300506032b6570032100", "hex"), raw]);
  return createPublicKey({ key, format: "der", type: "spki" });
}

function repeat(count: number, work: () => void): void {
  for (let index = 0; index < count; index += 1) work();
}

report([signatureChecks(), ...merging(), ...bigRegistry(), ...oneMissing()]);
