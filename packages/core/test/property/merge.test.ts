import { crypto, hashed, identityOf, NOW, operatorOf, recordOf, versionOf } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { kindTable } from "../../src/kinds/kinds.ts";
import { compareRecords, type Hashed } from "../../src/registry/merge.ts";
import { type RecordKey, recordKey } from "../../src/registry/record.ts";
import { Registry } from "../../src/registry/registry.ts";

const owners = [identityOf("a"), identityOf("b"), operatorOf("c")];

/**
 * Draws from few owners, ids, versions and texts, so that records often share a key and version but differ in content.
 */
const recordBy = (...of: typeof owners): fc.Arbitrary<Hashed> =>
  fc
    .record({
      owner: fc.constantFrom(...of),
      kind: fc.constantFrom("app.x", "app.y!"),
      id: fc.constantFrom("1", "2", "3"),
      version: fc.integer({ min: 0, max: 3 }).map((step) => versionOf(NOW) + step),
      text: fc.option(fc.constantFrom("p", "q", "r"), { nil: undefined }),
    })
    .map(({ owner, kind, id, version, text }) =>
      hashed(recordOf(owner, kind, id, text === undefined ? { deleted: true } : { body: { text } }, { version })),
    );
const record = recordBy(...owners);
/** Three records with the same owner, for tests of their order. */
const three = fc.constantFrom(...owners).chain((owner) => fc.tuple(recordBy(owner), recordBy(owner), recordBy(owner)));
const records = fc.array(record, { maxLength: 20 });

type Kept = ReadonlyMap<RecordKey, Hashed>;

function merge(...sets: readonly Iterable<Hashed>[]): Kept {
  const kept = new Map<RecordKey, Hashed>();
  for (const set of sets)
    for (const one of set) {
      const key = recordKey(one.record);
      const held = kept.get(key);
      if (held === undefined || compareRecords(one, held) > 0) kept.set(key, one);
    }
  return kept;
}

function hashesOf(kept: Kept) {
  const registry = new Registry(crypto, kindTable());
  for (const { record, hash } of kept.values()) registry.put(record, hash);
  return registry.hashes;
}

const sorted = (kept: Kept) => [...kept].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, { record }]) => record);

describe("merging", () => {
  it("is commutative: the order of arrival does not matter", async () => {
    await fc.assert(
      fc.property(records, fc.iterator(fc.double({ min: 0, max: 1, noNaN: true })), (all, random) => {
        const shuffled = all.map((one) => ({ one, at: random.next().value ?? 0 })).sort((a, b) => a.at - b.at);
        expect(sorted(merge(shuffled.map(({ one }) => one)))).toEqual(sorted(merge(all)));
      }),
      { numRuns: 60 },
    );
  });
  it("is associative: earlier merges do not matter", async () => {
    await fc.assert(
      fc.property(records, records, records, (a, b, c) => {
        const left = merge(merge(a, b).values(), c);
        const right = merge(a, merge(b, c).values());
        expect(sorted(left)).toEqual(sorted(right));
      }),
      { numRuns: 60 },
    );
  });
  it("is idempotent: merging again changes nothing", async () => {
    await fc.assert(
      fc.property(records, (all) => {
        const once = merge(all);
        expect(sorted(merge(once.values(), all, all))).toEqual(sorted(once));
      }),
      { numRuns: 60 },
    );
  });
  it("orders any two records of one key totally, without cycles", async () => {
    await fc.assert(
      fc.property(three, ([a, b, c]) => {
        expect(compareRecords(a, b) + compareRecords(b, a)).toBe(0);
        if (compareRecords(a, b) > 0 && compareRecords(b, c) > 0) expect(compareRecords(a, c)).toBe(1);
        expect(compareRecords(a, a)).toBe(0);
      }),
      { numRuns: 300 },
    );
  });
  it("never lets a live record replace a tombstone", async () => {
    await fc.assert(
      fc.property(records, (all) => {
        const kept = merge(all);
        for (const { record } of all)
          if ("deleted" in record) expect(kept.get(recordKey(record))?.record).toHaveProperty("deleted", true);
      }),
      { numRuns: 60 },
    );
  });
});

describe("the digest", () => {
  it("of two registries is equal exactly if their contents are", async () => {
    await fc.assert(
      fc.property(records, records, (a, b) => {
        const left = merge(a);
        const right = merge(b);
        const isSame = JSON.stringify(sorted(left)) === JSON.stringify(sorted(right));
        expect(JSON.stringify(hashesOf(left)) === JSON.stringify(hashesOf(right))).toBe(isSame);
      }),
      { numRuns: 60 },
    );
  });
  it("updated step by step equals the one computed at once", async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(record, fc.boolean()), { maxLength: 30 }), (steps) => {
        const registry = new Registry(crypto, kindTable());
        for (const [{ record, hash }, isDropped] of steps) {
          registry.put(record, hash);
          if (isDropped) registry.drop(recordKey(record));
        }
        const again = new Registry(crypto, kindTable());
        for (const { record, hash } of registry.all()) again.put(record, hash);
        expect(registry.hashes).toEqual(again.hashes);
        expect(registry.size).toBe([...registry.all()].length);
        for (const owner of owners.map((one) => ("keyId" in one ? one.keyId : one.peerId)))
          for (const kind of ["app.x", "app.y!"])
            expect(registry.countOf(kind, owner, false) + registry.countOf(kind, owner, true)).toBe(
              registry.ofOwner(owner).filter(({ record }) => record.kind === kind).length,
            );
      }),
      { numRuns: 60 },
    );
  });
});
