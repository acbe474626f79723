import type { ClusterNode, Identity, SignedRecord } from "@arctic/core";
import { atBoth, identities, LATER, serviceBody, serviceId, services } from "./fixtures.ts";
import { createNode } from "./node-pair.ts";
import { limited, median, type Row } from "./report.ts";

const RECORDS = 100_000;

/** A node that has read 100,000 services from its disk. */
export function bigRegistry(): Row[] {
  const [self, ...owners] = identities(1 + RECORDS / 1000);
  if (self === undefined) throw new Error("there are no identities");
  const before = heapUsed();
  const node = filledNode(self, owners);
  const megabytes = (heapUsed() - before) / 1e6;
  if (node.registry.size < RECORDS) throw new Error("the registry does not hold all records");
  node.registry.hashes;
  const times = Array.from({ length: 200 }, (_, index) => {
    const id = serviceId(RECORDS + index);
    const step = node.handle({ type: "write", kind: "service", id, body: serviceBody(self, index) }, atBoth(LATER));
    if (step.rejection !== undefined) throw new Error(step.rejection.message);
    const startedAt = process.hrtime.bigint();
    node.registry.hashes;
    return Number(process.hrtime.bigint() - startedAt) / 1e6;
  });
  return [
    limited("memory of 100,000 records", "MB", megabytes, 250),
    limited("hashes of 100,000 records after one change", "ms", median(times), 1),
  ];
}

function filledNode(self: Identity, owners: readonly Identity[]): ClusterNode {
  // Parses each record from its own text, as from a disk, so that no two records share a string.
  const records = services(owners, RECORDS).map((record) => JSON.parse(JSON.stringify(record)) as SignedRecord);
  return createNode(self, [self, ...owners], records);
}

function heapUsed(): number {
  globalThis.gc?.();
  const { heapUsed: heap, arrayBuffers } = process.memoryUsage();
  return heap + arrayBuffers;
}
