import type { JsonValue, LiveRecord, PeerId } from "@arctic/core";
import { HostError } from "../base/host-error.ts";
import { Listeners } from "../base/listeners.ts";
import { checkedJson } from "../base/schema.ts";
import type { InvalidItem, Item } from "./item-copy.ts";
import { itemIdOf } from "./item-id.ts";
import { kindNameOf, kindsOf } from "./item-record.ts";
import { hasValue, Items, type ItemsOptions } from "./items.ts";
import { isPacked, isPageOf, type PackedDeletions, pageKind, unpacked } from "./packed-deletions.ts";
import { type CollectionOptions, DEFAULT_MAX_ITEMS } from "./schema.ts";
import { Writer, type WriterHost } from "./writer.ts";

/**
 * Items of one type that all members see. The methods do not use `this`, so they can be passed as callbacks:
 * `useSyncExternalStore(team.items.subscribe, team.items.list)`.
 */
export interface Collection<Input, Output> extends AsyncIterable<readonly Item<Output>[]> {
  /**
   * Adds or replaces an item, and preserves any stored fields that the schema does not know. In a team, a top-level field that
   * this call leaves as it is keeps another device's concurrent edit. `get` and `list` show the
   * change immediately. Resolves once the change is saved locally. If saving fails, reverts the change and rejects with
   * HostError. Other devices receive the change as soon as they are connected.
   * @example
   * ```ts
   * await team.items.put("drill", { name: "Drill", count: 2 });
   * ```
   */
  readonly put: (id: string, value: Input) => Promise<void>;
  /**
   * Returns a copy of an item's value. With `writers: "author"`, it returns the item of `member`, or by default your
   * own. Returns the same copy until the item changes, or you modify the copy.
   */
  readonly get: (id: string, member?: string) => Output | undefined;
  /**
   * All items in the order of their ids. The array and its items are copies, as with `get`: the next call returns the
   * same array, unless something has changed or you have modified the array.
   * @example
   * ```ts
   * const items = useSyncExternalStore(team.items.subscribe, team.items.list);
   * ```
   */
  readonly list: () => readonly Item<Output>[];
  /**
   * The items that the schema rejects, such as items from another version of the application. `put` and `delete` work
   * on them.
   */
  readonly invalid: () => readonly InvalidItem[];
  /** Deletes an item. Its id can be used again. */
  readonly delete: (id: string) => Promise<void>;
  /** Calls the listener after each change, including local changes. Returns a function that unsubscribes. */
  readonly subscribe: (listener: () => void) => () => void;
  /** Resolves to all items as soon as they meet a condition. Rejects with HostError if the team is closed first. */
  readonly until: (condition: (items: readonly Item<Output>[]) => boolean) => Promise<readonly Item<Output>[]>;
}

/** A collection's dependencies on its team. */
export interface CollectionHost extends WriterHost {
  readonly me: string;
  readonly packed: PackedDeletions;
  readonly onElect?: ItemsOptions["onElect"];
  readonly onReplace?: ItemsOptions["onReplace"];
  /** The library's word for its cluster. */
  readonly team: string;
  /** Returns the library's own error for a HostError, with the subject in front of its message. */
  errorOf(error: unknown, subject: string): unknown;
  memberOf(device: PeerId): string;
  isAdmin(member: string): boolean;
  records(kind: string): readonly LiveRecord[];
  /** The registry's live records of `pageKind`. */
  pages(): readonly LiveRecord[];
  /** Whether the node holds exactly this record. */
  isHeld(record: LiveRecord): boolean;
  /** Resolves once all signed records are saved. Rejects with HostError. */
  saved(): Promise<void>;
}

/** A collection, with the methods by which its team updates it. */
export interface OpenCollection {
  readonly collection: Collection<unknown, unknown>;
  readonly items: Pick<Items, "size" | "entriesOf" | "entriesByItem">;
  /** Gives an item a checked value, or deletes it. The change shows at once, and is not saved yet. Throws HostError. */
  change(id: string, value: JsonValue | undefined): void;
  /** Applies new or changed records. Ignores records of other collections. */
  apply(records: readonly LiveRecord[]): void;
  /** Forgets the records with these keys, and reloads if a writer's member or right has changed. */
  review(dropped: readonly string[]): void;
  /** Reads all records again. */
  reload(): void;
  /** Ends the iterators over this collection. */
  close(): void;
}

export function openCollection(name: string, options: CollectionOptions, host: CollectionHost): OpenCollection {
  const { schema, writers = "everyone", maxItems = DEFAULT_MAX_ITEMS } = options;
  const kinds = kindsOf(name).map((kind) => kind.name);
  const listeners = new Listeners();
  const iterators: Iterators = { isClosed: false, wakes: new Set() };
  const mayWrite = (member: string) => writers !== "admins" || host.isAdmin(member);
  const { memberOf, isHeld, onElect } = host;
  /** For each record that is being applied, the record whose place it takes. */
  const replaced = new Map<LiveRecord, LiveRecord>();
  const onReplace = (before: LiveRecord, after: LiveRecord) => {
    replaced.set(after, before);
    host.onReplace?.(before, after);
  };
  const isPerMember = writers === "author";
  const durableKind = kindNameOf(name, false);
  const packedOf = (recordId: string) => host.packed.find(host.pages(), durableKind, recordId);
  const items = new Items({ schema, isPerMember, memberOf, mayWrite, isHeld, packedOf, onElect, onReplace });
  const writer = new Writer(name, options, host);
  const apply = (records: readonly LiveRecord[]) => {
    const mine = records.flatMap((record) => {
      if (isPageOf(durableKind, record)) return unpacked(record);
      return kinds.includes(record.kind) ? record : [];
    });
    const lost = mine.flatMap((record) => {
      const winner = host.isOwn(record) ? items.winnerBeatenBy(record) : undefined;
      return winner !== undefined && writer.isLaterThan(winner, record) ? [winner] : [];
    });
    for (const record of mine) writer.note(record);
    const hasChanged = mine.map((record) => items.apply(record)).includes(true);
    for (const change of new Set(lost)) writer.repeat(change, items.entriesOf(change.id, host.me));
    for (const record of host.aside && mayWrite(host.me) ? mine : []) keepUp(record, replaced.get(record));
    replaced.clear();
    if (hasChanged) listeners.call();
  };
  const keepUp = (record: LiveRecord, before: LiveRecord | undefined) => {
    const id = itemIdOf(record.id);
    const entries = id === undefined || record.owner === host.device ? [] : items.entriesOf(id, host.me);
    const isCounted = entries.some((entry) => entry.record === record || isPacked(record));
    if (isCounted) writer.keepUp(id as string, entries, before ? [before] : []);
  };
  const reload = () => {
    const records = kinds.flatMap((kind) => host.records(kind));
    for (const record of records) writer.note(record);
    if (items.reload(records)) listeners.call();
  };
  const review = (dropped: readonly string[]) => {
    if (items.hasWritersChanged || dropped.some((key) => key.startsWith(`${pageKind.name}|`))) return reload();
    const keys = dropped.map((key) => key.split("|") as [kind: string, device: string, id: string]);
    if (keys.map((key) => kinds.includes(key[0]) && items.drop(...key)).includes(true)) listeners.call();
  };
  const change = (id: string, value: JsonValue | undefined) => {
    if (!mayWrite(host.me)) throw new HostError("write_refused", "only admins may change it");
    // Show the change immediately. If it cannot be saved, the team reloads the collection.
    apply(writer.write(id, items.entriesOf(id, host.me), value));
  };
  const write = async (id: string, readValue: () => JsonValue | undefined) => {
    try {
      const value = readValue();
      const entries = items.entriesOf(id, host.me);
      const exists = hasValue(entries);
      if (value !== undefined && !exists && items.countBy(host.device) >= maxItems)
        throw new HostError(
          "record_quota",
          `this device has written ${maxItems} of the collection's items: delete some, or raise the collection's maxItems`,
        );
      // The deletion of an absent item beats the earlier writes that have not arrived yet.
      if (value !== undefined || exists || mayWrite(host.me)) change(id, value);
      await host.saved();
    } catch (error) {
      throw host.errorOf(error, `${name} ${id}`);
    }
  };
  const subscribe = (listener: () => void) => listeners.add(listener);
  reload();
  const collection: Collection<unknown, unknown> = {
    put: (id, input) => write(id, () => checkedJson(schema, input)),
    get: (id, member = host.me) => items.get(id, member),
    list: () => items.list(),
    invalid: () => items.invalid(),
    delete: (id) => write(id, () => undefined),
    subscribe,
    async until(condition) {
      for await (const list of collection) if (condition(list)) return list;
      throw host.errorOf(
        new HostError("closed", `the ${host.team} was closed before its items were as expected`),
        name,
      );
    },
    [Symbol.asyncIterator]: () => changesOf(() => items.list(), subscribe, iterators),
  };
  const close = () => {
    iterators.isClosed = true;
    for (const wake of iterators.wakes) wake();
  };
  return { collection, items, change, apply, review, reload, close };
}

/** The running iterators over a collection. They end when it is closed. */
interface Iterators {
  isClosed: boolean;
  readonly wakes: Set<() => void>;
}

/** Yields the current list, and then the latest list after each change. */
async function* changesOf<T>(
  read: () => T,
  subscribe: (listener: () => void) => () => void,
  iterators: Iterators,
): AsyncGenerator<T> {
  let resume: () => void = () => undefined;
  // The list is also new after the application has sorted it, so only an event counts as a change.
  let hasChanged = true;
  const wake = () => {
    hasChanged = true;
    resume();
  };
  iterators.wakes.add(wake);
  const stop = subscribe(wake);
  try {
    for (let last: T | undefined; !iterators.isClosed;) {
      const next: T = hasChanged ? read() : (last as T);
      hasChanged = false;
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
