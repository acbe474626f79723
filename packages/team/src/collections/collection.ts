import {
  canonicalJson,
  type JsonObject,
  type JsonValue,
  type KindDefinition,
  type LiveRecord,
  type PeerId,
} from "@arctic/core";
import { callAll } from "../base/call-all.ts";
import { TeamError } from "../base/team-error.ts";
import { recordIdOf } from "./item-id.ts";
import { type Item, Items } from "./items.ts";
import { type CollectionOptions, jsonOf, validate } from "./schema.ts";

/**
 * Items of one type that all members see. The methods need no `this`, so they can be passed on:
 * `useSyncExternalStore(team.items.subscribe, team.items.list)`.
 */
export interface Collection<Input, Output> extends AsyncIterable<readonly Item<Output>[]> {
  /** Adds or replaces an item. Resolves once it is saved here. Others get it as soon as they are connected. */
  readonly put: (id: string, value: Input) => Promise<void>;
  /** The value of an item. With `writers: "author"` the one of `member`, and without `member` your own. */
  readonly get: (id: string, member?: string) => Output | undefined;
  /** All items in the order of their ids. Returns the same list until something changes. */
  readonly list: () => readonly Item<Output>[];
  /** Deletes an item. Its id can be used again. */
  readonly delete: (id: string) => Promise<void>;
  /** Calls back after each change, own ones included. Returns a function that unsubscribes. */
  readonly subscribe: (listener: () => void) => () => void;
  /** Resolves to all items as soon as they meet a condition. Rejects with TeamError if the team is closed before. */
  readonly until: (condition: (items: readonly Item<Output>[]) => boolean) => Promise<readonly Item<Output>[]>;
}

/** A collection's dependencies on its team. */
export interface CollectionHost {
  readonly me: string;
  memberOf(device: PeerId): string;
  isAdmin(member: string): boolean;
  records(kind: string): readonly LiveRecord[];
  /** Signs and saves a record. Rejects with TeamError. */
  write(kind: string, id: string, body: JsonObject): Promise<LiveRecord>;
}

const DEFAULT_VALUE_BYTES = 7_000;
const MAX_VALUE_BYTES = 500_000;
const DEFAULT_MAX_ITEMS = 10_000;
/** The largest envelope of a record: ids, keys and the signature. */
const ENVELOPE_BYTES = 1_000;

/** The kind of record that keeps a collection. */
export function kindOf(name: string, options: CollectionOptions): KindDefinition {
  const kind = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  if (!/^[a-z][A-Za-z0-9_]{0,40}$/.test(name))
    throw new TeamError(
      "option_invalid",
      `the collection ${name}: a name has letters, digits and _, and begins with a small letter`,
    );
  const { maxBytes = DEFAULT_VALUE_BYTES, maxItems = DEFAULT_MAX_ITEMS, expires = false } = options;
  if (!(maxBytes > 0 && maxBytes <= MAX_VALUE_BYTES))
    throw new TeamError("option_invalid", `the collection ${name}: maxBytes is at most ${MAX_VALUE_BYTES}`);
  return {
    name: `app.${kind}${expires ? "" : "!"}`,
    group: "others",
    retention: expires ? "window" : "durable",
    isDeletable: false,
    limitPerOwner: maxItems,
    recordBytes: maxBytes + ENVELOPE_BYTES,
    checkId: () => undefined,
    checkBody: ({ count, text = "" }) =>
      Number.isSafeInteger(count) && Number(count) > 0 && typeof text === "string"
        ? undefined
        : "an item has a count, and its text is a text",
  };
}

/** A collection, with the methods by which its team updates it. */
export interface OpenCollection {
  readonly kind: string;
  readonly collection: Collection<unknown, unknown>;
  /** Applies new or changed records of this kind. */
  apply(records: readonly LiveRecord[]): void;
  /** Reads all records again, after the members have changed. */
  reload(): void;
  /** Ends the iterators over this collection. */
  close(): void;
}

export function openCollection(name: string, options: CollectionOptions, host: CollectionHost): OpenCollection {
  const { schema, writers = "everyone" } = options;
  const kind = kindOf(name, options).name;
  const listeners = new Set<() => void>();
  const iterators: Iterators = { isClosed: false, wakes: new Set() };
  const mayWrite = (member: string) => writers !== "admins" || host.isAdmin(member);
  const items = new Items<unknown>({
    isPerMember: writers === "author",
    memberOf: (device) => host.memberOf(device),
    mayWrite,
    read(value) {
      const result = validate(schema, value);
      return "value" in result ? result : undefined;
    },
  });
  const notify = () => callAll(listeners);
  const apply = (records: readonly LiveRecord[]) => {
    if (records.map((record) => items.apply(record)).includes(true)) notify();
  };
  const reload = () => {
    const before = textOf(items.list());
    items.clear();
    for (const record of host.records(kind)) items.apply(record);
    if (textOf(items.list()) !== before) notify();
  };
  const write = async (id: string, content: JsonObject) => {
    if (!mayWrite(host.me)) throw new TeamError("write_refused", `${name}: only admins may change it`);
    const body = { count: items.nextCount(id, host.me), ...content };
    try {
      apply([await host.write(kind, recordIdOf(id), body)]);
    } catch (error) {
      throw error instanceof TeamError ? collectionError(error, `${name} ${id}`, options) : error;
    }
  };
  const subscribe = (listener: () => void) => {
    const own = () => listener();
    listeners.add(own);
    return () => void listeners.delete(own);
  };
  reload();
  const collection: Collection<unknown, unknown> = {
    async put(id, input) {
      const value = jsonOf(input);
      const result = validate(schema, value);
      if ("complaint" in result || value === undefined)
        throw new TeamError(
          "value_refused",
          `${name} ${id}: ${"complaint" in result ? result.complaint : "the value is undefined"}`,
        );
      await write(id, contentOf(value));
    },
    get: (id, member = host.me) => items.get(id, member)?.value,
    list: () => items.list(),
    async delete(id) {
      if (items.get(id, host.me) !== undefined) await write(id, {});
    },
    subscribe,
    async until(condition) {
      for await (const list of collection) if (condition(list)) return list;
      throw new TeamError("closed", `${name}: the team was closed before its items were as expected`);
    },
    [Symbol.asyncIterator]: () => changesOf(() => items.list(), subscribe, iterators),
  };
  const close = () => {
    iterators.isClosed = true;
    for (const wake of iterators.wakes) wake();
  };
  return { kind, collection, apply, reload, close };
}

/** The value as a record carries it. A record can nest less deep than JSON, and refuses some names: such a value travels as text. */
function contentOf(value: JsonValue): JsonObject {
  try {
    canonicalJson({ body: { value } });
    return { value };
  } catch {
    return { text: JSON.stringify(value) };
  }
}

/** Rewrites an error of core in terms of the collection's options. */
function collectionError({ code, message }: TeamError, item: string, options: CollectionOptions): TeamError {
  const { maxBytes = DEFAULT_VALUE_BYTES, maxItems = DEFAULT_MAX_ITEMS } = options;
  if (code === "record_too_large")
    return new TeamError(
      code,
      `${item}: the value is longer than ${maxBytes} bytes of JSON. Set the collection's maxBytes on all devices, or split the value`,
    );
  if (code === "record_quota")
    return new TeamError(
      code,
      `${item}: this device has written ${maxItems} different ids, deleted ones included. Set the collection's maxItems on all devices`,
    );
  return new TeamError(code, `${item}: ${message}`);
}

/** A text for comparing lists: it differs if an item has changed. */
function textOf(items: readonly Item<unknown>[]): string {
  return JSON.stringify(items.map(({ id, by, at }) => [id, by, at]));
}

/** The running iterators over a collection. They end when it is closed. */
interface Iterators {
  isClosed: boolean;
  readonly wakes: Set<() => void>;
}

/** Yields the present list, and then the latest one after each change. */
async function* changesOf<T>(
  read: () => T,
  subscribe: (listener: () => void) => () => void,
  iterators: Iterators,
): AsyncGenerator<T> {
  let resume: () => void = () => undefined;
  const wake = () => resume();
  iterators.wakes.add(wake);
  const stop = subscribe(wake);
  try {
    for (let last: T | undefined; !iterators.isClosed; ) {
      const next = read();
      if (next === last) {
        await new Promise<void>((resolve) => {
          resume = resolve;
        });
      } else {
        last = next;
        yield next;
      }
    }
  } finally {
    stop();
    iterators.wakes.delete(wake);
  }
}
