import type { LiveRecord, PeerId } from "@arctic/core";
import { versionAt } from "@arctic/core";
import { itemIdOf } from "./item-id.ts";

/** An item of a collection. */
export interface Item<Value> {
  readonly id: string;
  readonly value: Value;
  /** The member that last changed the item. */
  readonly by: string;
  readonly at: Date;
}

/** One device's record of an item. */
interface Entry<Value> {
  readonly id: string;
  readonly by: string;
  /** One more than the highest count that the device knew, so a change beats all that it has seen. */
  readonly count: number;
  readonly version: number;
  readonly device: string;
  /** Undefined if the item was deleted. */
  readonly item: Item<Value> | undefined;
  /** Whether the schema refuses the value: it comes from another version of the application, and does not count here. */
  readonly isRefused: boolean;
}

export interface ItemsOptions<Value> {
  /** Whether each member has items of its own, so that two members may use one id. */
  readonly isPerMember: boolean;
  readonly memberOf: (device: PeerId) => string;
  readonly mayWrite: (member: string) => boolean;
  /** The value for the application. `undefined` if the schema refuses it. */
  readonly read: (value: unknown) => { readonly value: Value } | undefined;
}

/**
 * The items that follow from the records of a collection. Each record has one writer, a device. An item is the latest of the records
 * under its id: the one with the highest count, then the highest version, then the highest device id. So all devices with the same
 * records show the same items.
 */
export class Items<Value> {
  readonly #options: ItemsOptions<Value>;
  /** By the item, then by the device. */
  readonly #entries = new Map<string, Map<string, Entry<Value>>>();
  #list: readonly Item<Value>[] | undefined;

  constructor(options: ItemsOptions<Value>) {
    this.#options = options;
  }

  /** Applies the current version of a record. True if the items may have changed. */
  apply({ id: recordId, owner, version, body }: LiveRecord): boolean {
    const id = itemIdOf(recordId);
    if (id === undefined) return false;
    const { memberOf, read } = this.#options;
    const by = memberOf(owner as PeerId);
    const device = String(owner);
    const key = this.#keyOf(id, by);
    const entries = this.#entries.get(key) ?? new Map<string, Entry<Value>>();
    if ((entries.get(device)?.version ?? 0) >= version) return false;
    const isDeleted = !Object.hasOwn(body, "value") && !Object.hasOwn(body, "text");
    const value = isDeleted ? undefined : read("text" in body ? parsed(body.text) : body.value);
    const item = value && { id, value: value.value, by, at: new Date(versionAt(version)) };
    const isRefused = !isDeleted && value === undefined;
    entries.set(device, { id, by, count: Number(body.count), version, device, item, isRefused });
    this.#entries.set(key, entries);
    this.#list = undefined;
    return true;
  }

  clear(): void {
    this.#entries.clear();
    this.#list = undefined;
  }

  get(id: string, member: string): Item<Value> | undefined {
    return this.#shown(this.#entries.get(this.#keyOf(id, member)));
  }

  /** The count that beats all known changes of an item. At the highest count the version decides. */
  nextCount(id: string, member: string): number {
    const [{ count = 0 } = {}] = this.#latestFirst(this.#entries.get(this.#keyOf(id, member)));
    return Math.min(count + 1, Number.MAX_SAFE_INTEGER);
  }

  /** All items in the order of their ids. Returns the same list until something changes. */
  list(): readonly Item<Value>[] {
    this.#list ??= [...this.#entries.values()]
      .flatMap((entries) => this.#shown(entries) ?? [])
      .sort((a, b) => compare(a.id, b.id) || compare(a.by, b.by));
    return this.#list;
  }

  #shown(entries: ReadonlyMap<string, Entry<Value>> | undefined): Item<Value> | undefined {
    return this.#latestFirst(entries).find(({ isRefused }) => !isRefused)?.item;
  }

  #latestFirst(entries: ReadonlyMap<string, Entry<Value>> | undefined): readonly Entry<Value>[] {
    const counted = [...(entries?.values() ?? [])].filter(({ by }) => this.#options.mayWrite(by));
    return counted.sort((a, b) => b.count - a.count || b.version - a.version || compare(b.device, a.device));
  }

  #keyOf(id: string, member: string): string {
    return this.#options.isPerMember ? `${member} ${id}` : id;
  }
}

/** `undefined`, which no schema of JSON accepts, if another program wrote a text that is not JSON. */
function parsed(text: unknown): unknown {
  try {
    return JSON.parse(String(text));
  } catch {
    return undefined;
  }
}

function compare(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}
