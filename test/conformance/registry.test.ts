import { isTombstone, kindTable, parseJson, type SignedRecord } from "@arctic/core";
import { crypto, hashed } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import type { JsonObject, JsonValue } from "../../packages/core/src/encoding/json.ts";
import { decodeMessage } from "../../packages/core/src/gossip/message.ts";
import { compareRecords, isEquivocation } from "../../packages/core/src/registry/merge.ts";
import { Registry } from "../../packages/core/src/registry/registry.ts";
import { isAhead, isExpired } from "../../packages/core/src/registry/retention.ts";
import { readVectors } from "./support/files.ts";
import { longFrame } from "./support/formats/message-cases.ts";
import { validate } from "./support/receiver.ts";

const kinds = kindTable();

describe("kinds.json", () => {
  const { ids, complete, bodies } = readVectors("kinds.json");
  const understands = (name: string, body: JsonObject) =>
    kinds.get(name)?.checkBody(body, ids[0]?.owner as never) === undefined;
  it.each(ids)("$kind $id: $valid", ({ kind, owner, id, valid }) => {
    expect(kinds.get(kind)?.checkId(id, owner) === undefined).toBe(valid);
  });
  it.each(Object.keys(complete).map((kind) => ({ kind })))("a complete $kind is understood", ({ kind }) => {
    expect(understands(kind, complete[kind] ?? {})).toBe(true);
  });
  it.each(bodies)("$kind.$path, $value: $valid", ({ kind, path, value, valid }) => {
    expect(understands(kind, changed(complete[kind] ?? {}, path, value))).toBe(valid);
  });
});

describe("merge.json", () => {
  const { sets } = readVectors("merge.json");
  it.each(sets)("$name: the same record is kept in any order", ({ records, kept, equivocations }) => {
    const best = (list: readonly SignedRecord[]) =>
      list.map(hashed).reduce((held, next) => (compareRecords(next, held) > 0 ? next : held));
    expect(best(records).record).toEqual(records[kept]);
    expect(best(records.toReversed()).record).toEqual(records[kept]);
    const pairs = records.flatMap((a, i) =>
      records.flatMap((b, j) => (i < j && isEquivocation(hashed(a), hashed(b)) ? [[i, j]] : [])),
    );
    expect(pairs).toEqual(equivocations);
  });
});

describe("validation.json", () => {
  const { held, single, frames, guests } = readVectors("validation.json");
  it.each(single)("$name → $code", ({ record, code }) => {
    expect(validate(held, [record]).codes).toEqual(code === null ? [] : [code]);
  });
  it.each(frames)("a frame: $name", ({ records, codes, current }) => {
    expect(validate(held, records)).toEqual({ codes, current });
  });
  it.each(guests)("a guest's frame: $name", ({ records, codes, current }) => {
    expect(validate(held, records, "guest")).toEqual({ codes, current });
  });
});

describe("digests.json", () => {
  const { registries } = readVectors("digests.json");
  it.each(registries)("$name has these hashes in any order", ({ records, hashes }) => {
    for (const list of [records, records.toReversed()]) {
      const registry = new Registry(crypto, kinds);
      for (const record of list) registry.put(record, hashed(record).hash);
      expect(registry.hashes).toEqual(hashes);
    }
  });
  it("tombstones are among them", () => {
    expect(registries.some(({ records }) => records.some(isTombstone))).toBe(true);
  });
});

describe("versions.json", () => {
  const { judged } = readVectors("versions.json");
  it.each(judged)("a version of $name → $code", ({ version, now_ms, code }) => {
    const record = { version } as SignedRecord;
    const found = isAhead(record, now_ms) ? "record_ahead" : isExpired(record, now_ms) ? "record_too_old" : null;
    expect(found).toBe(code);
  });
});

describe("messages.json", () => {
  const { messages, changes, frames, long } = readVectors("messages.json");
  const codeOf = (frame: string) => {
    const decoded = decodeMessage(frame);
    return decoded.ok ? null : decoded.rejection.code;
  };
  it.each(messages)("a $type is a message", (message) => {
    expect(decodeMessage(JSON.stringify(message)).ok).toBe(true);
  });
  it.each(changes)("$type with $field = $value → $code", (change) => {
    const message = messages.find(({ type }) => type === change.type) ?? {};
    const value = "value" in change ? change.value : undefined;
    expect(codeOf(JSON.stringify(changed(message as JsonObject, [change.field], value)))).toBe(change.code);
  });
  it.each(frames)("$text → $code", ({ text, code }) => {
    expect(codeOf(text)).toBe(code);
  });
  it.each(long)("$bytes bytes of $fill → $code", ({ fill, bytes, code }) => {
    const frame = longFrame(fill, bytes);
    expect(Buffer.byteLength(frame)).toBe(bytes);
    expect(codeOf(frame)).toBe(code);
    if (code === null) expect(parseJson(frame)).toMatchObject({ type: "call" });
  });
});

/** Returns a copy in which one nested value is replaced, or removed if no replacement is given. */
function changed(object: JsonObject, path: readonly (string | number)[], value: JsonValue | undefined): JsonObject {
  const [step = "", ...rest] = path;
  const { [step]: before, ...others } = object;
  if (rest.length > 0) return { ...others, [step]: changed(before as JsonObject, rest, value) };
  return value === undefined ? others : { ...others, [step]: value };
}
