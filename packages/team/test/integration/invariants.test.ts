/** Checks the same invariants for a team's collections and for the kinds of the underlying host. */
import { defineKind, HostError, openNode } from "@arctic/host";
import { type Backend, memoryBackend } from "@arctic/team";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import * as z from "zod";
import { LOOPBACK, openForTest } from "../support/teams.ts";

/** The operations that a collection and a kind have in common. */
interface Shared {
  put(id: string, value: unknown): Promise<void>;
  delete(id: string): Promise<void>;
  get(id: string): unknown;
  list(): readonly { readonly id: string; readonly value: unknown }[];
}

interface Pair {
  readonly writer: Shared;
  readonly reader: Shared;
  /** Resolves to true once both sides hold the same records. */
  synced(): Promise<boolean>;
}

async function twoDevices(): Promise<Pair> {
  const collections = { things: z.unknown() };
  const anna = await openForTest({ collections, listen: LOOPBACK });
  const ben = await openForTest({ collections, invite: anna.invite() });
  return { writer: anna.things, reader: ben.things, synced: () => ben.synced(90_000) };
}

async function twoNodes(): Promise<Pair> {
  const kinds = { things: defineKind("thing", z.unknown()) };
  const a = await openNode({ kinds, listen: LOOPBACK });
  const b = await openNode({ kinds, invite: a.invite() });
  onTestFinished(async () => void (await Promise.all([a.close(), b.close()])));
  return { writer: a.things, reader: b.things, synced: () => b.synced(90_000) };
}

const anyText = fc.string({ unit: fc.oneof(fc.nat(0x7f), fc.nat(0xffff)).map((code) => String.fromCharCode(code)) });
const anyId = fc.oneof(
  anyText,
  fc.constantFrom(
    "api/v1",
    "a b",
    "a|b",
    "a:20b",
    "%",
    "\ud800",
    "\ufeffa",
    "__proto__",
    "x".repeat(128),
    "x".repeat(129),
  ),
);
const nested = (depth: number) => Array.from({ length: depth }).reduce<unknown>((inner) => [inner], 1);
const anyValue = fc.oneof(
  fc.jsonValue({ stringUnit: "binary" }),
  fc.dictionary(anyText, anyText),
  fc.nat(70).map(nested),
  fc.constantFrom(undefined, 1n, Number.NaN, 2 ** 60, JSON.parse('{"__proto__":1}'), "x".repeat(70_000)),
);
const textsOf = (shared: Shared) => new Map(shared.list().map(({ id, value }) => [id, JSON.stringify(value)]));

/** Modifies every mutable object within a value. */
function vandalize(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  for (const [key, part] of Object.entries(value)) {
    vandalize(part);
    Reflect.set(value, key, "changed");
  }
  Reflect.set(value, Array.isArray(value) ? value.length : "added", "changed");
}

describe.each([
  ["a collection", twoDevices],
  ["a kind", twoNodes],
])("%s", (_, open) => {
  it("shows every peer exactly the writes that it accepted, for any ids and values", async () => {
    const { writer, reader, synced } = await open();
    const accepted = new Map<string, string>();
    const change = fc.tuple(anyId, fc.option(fc.tuple(anyValue)));
    const property = fc.property(fc.array(change, { minLength: 20, maxLength: 40 }), async (changes) => {
      for (const [id, value] of changes)
        try {
          await (value === null ? writer.delete(id) : writer.put(id, value[0]));
          if (value === null) accepted.delete(id);
          else accepted.set(id, JSON.stringify(value[0]));
        } catch (error) {
          expect(error).toBeInstanceOf(HostError);
        }
      expect(await synced()).toBe(true);
      expect([textsOf(writer), textsOf(reader)]).toEqual([accepted, accepted]);
    });
    await fc.assert(property, { numRuns: 10, endOnFailure: true });
    expect(accepted.size).toBeGreaterThan(20);
  });

  it("is not changed through a value that it was given or has returned", async () => {
    const { writer, reader, synced } = await open();
    const expected = new Map<string, string>();
    const property = fc.property(fc.array(fc.jsonValue(), { maxLength: 3 }), async (values) => {
      const id = String(expected.size);
      expected.set(id, JSON.stringify(values));
      const given: unknown = JSON.parse(JSON.stringify(values));
      const saving = writer.put(id, given);
      expect(Object.isFrozen(given)).toBe(false);
      for (const shared of [given, writer.get(id), writer.list(), reader.list()]) vandalize(shared);
      await saving;
      expect(JSON.stringify(writer.get(id))).toBe(expected.get(id));
    });
    await fc.assert(property, { numRuns: 30, endOnFailure: true });
    expect(await synced()).toBe(true);
    expect([textsOf(writer), textsOf(reader)]).toEqual([expected, expected]);
  });

  it("keeps each snapshot until its own data changes", async () => {
    const { writer, synced } = await open();
    await Promise.all([writer.put("a", { n: 1 }), writer.put("b", { n: 1 })]);
    const list = writer.list();
    const value = writer.get("a");
    await Promise.all([writer.delete("absent"), synced()]);
    expect(writer.list()).toBe(list);
    const saving = writer.put("b", { n: 2 });
    const next = writer.list();
    await saving;
    expect(writer.list()).toBe(next);
    expect([list[1]?.value, next[1]?.value]).toEqual([{ n: 1 }, { n: 2 }]);
    expect(next[0]).toBe(list[0]);
    expect(writer.get("a")).toBe(value);
  });
});

describe("a team", () => {
  it("lets a program sort and mark a list, without a change for its iterator", async () => {
    const { notes } = await openForTest({ collections: { notes: z.number() } });
    await Promise.all([notes.put("a", 2), notes.put("b", 1)]);
    const iterator = notes[Symbol.asyncIterator]();
    const list: { id: string; value: number; isSelected?: boolean }[] = (await iterator.next()).value;
    Object.assign(list.sort((a, b) => a.value - b.value)[0] ?? {}, { isSelected: true });
    const next = iterator.next();
    expect(notes.list().map((item) => `${item.id} ${"isSelected" in item}`)).toEqual(["a false", "b false"]);
    expect(list).toMatchObject([{ id: "b", isSelected: true }, { id: "a" }]);
    await notes.put("c", 3);
    expect((await next).value).toHaveLength(3);
  });

  it("keeps its lists while members join, and its members while items change", async () => {
    const collections = { notes: z.string() };
    const anna = await openForTest({ collections, listen: LOOPBACK });
    const members = anna.members();
    await anna.notes.put("a", "text");
    const list = anna.notes.list();
    expect(anna.members()).toBe(members);
    await (await openForTest({ collections, invite: anna.invite() })).synced();
    expect(anna.notes.list()).toBe(list);
    expect([members.length, anna.members().length]).toEqual([1, 2]);
  });

  it("shows changes at once, and has taken them back when they reject", async () => {
    const disk = memoryBackend();
    let isFull = false;
    const store: Backend = { ...disk, write: (all) => (isFull ? Promise.reject(new Error("full")) : disk.write(all)) };
    const { notes } = await openForTest({ store, collections: { notes: z.string() }, onWarning: () => undefined });
    await Promise.all([notes.put("changed", "saved"), notes.put("deleted", "saved")]);
    const saved = notes.list();
    let rendered = saved;
    notes.subscribe(() => {
      rendered = notes.list();
    });
    isFull = true;
    const changes = [notes.put("added", "new"), notes.put("changed", "new"), notes.delete("deleted")];
    expect(rendered.map(({ id, value }) => `${id} ${value}`)).toEqual(["added new", "changed new"]);
    const afterEach = await Promise.all(changes.map((change) => change.catch(() => rendered)));
    expect(afterEach).toEqual([saved, saved, saved]);
  });
});
