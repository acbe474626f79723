/**
 * A page packs many deletions of one collection into a single record, with only the id and the stamp of each. It counts as those
 * deletions by its owner, and replaces the owner's records that they beat.
 */
import {
  type JsonObject,
  type KindDefinition,
  type LiveRecord,
  type OwnerId,
  type RecordKey,
  recordKey,
  type SignedRecord,
} from "@arctic/core";
import type { Summaries } from "@arctic/core/internal/fleet";
import { shardOf } from "../base/shard.ts";
import { compareStamps, type Stamp } from "./change.ts";
import { bodyOf, RELAY_RULES, stampOf } from "./item-record.ts";

/** No collection has this kind, because a collection's name begins with a letter. */
export const pageKind: KindDefinition = {
  name: "app.0deleted!",
  group: "others",
  retention: "durable",
  isDeletable: false,
  ...RELAY_RULES,
  checkId: () => undefined,
  checkBody: () => undefined,
};

/** Deletions are packed once this many are held as records. */
export const PACKED = { from: 1_000 };
/** What a peer record announces if its node reads pages. */
export const READS_PAGES = "packed-deletions";

const PAGE_CHARS = 60_000;
const SHARDS = 4_096;
/** `,ID=AT` or `,ID=AT+ERA+COUNT`, in base 36. The era and the count are relative to the time. */
const DELETION = /,([\w.:-]{1,128})=(-?[0-9a-z]{1,11}(?:\+[0-9a-z]{1,11}\+[0-9a-z]{1,11})?)(?=,|$)/g;

/**
 * Returns the bodies of the pages for these deletions.
 * @param kind the collection's durable kind
 */
export function pagesFor(kind: string, deletions: readonly LiveRecord[]): JsonObject[] {
  const texts: string[] = [];
  for (const record of deletions) {
    const { at, era, count } = stampOf(record);
    const numbers = count === at ? [at] : [at, era - at, count - at];
    const before = (texts.at(-1)?.length ?? PAGE_CHARS) < PAGE_CHARS ? texts.pop() : "";
    texts.push(`${before},${record.id}=${numbers.map((number) => number.toString(36)).join("+")}`);
  }
  return texts.map((deleted) => ({ of: kind, deleted }));
}

export function isPageOf(kind: string, record: LiveRecord): boolean {
  return record.kind === pageKind.name && record.body.of === kind;
}

/** Returns a page's deletions, as the unsigned records that they stand for. */
export function unpacked(page: LiveRecord): LiveRecord[] {
  return Array.from(matchesIn(page), ([, id = "", stamp = ""]) =>
    deletionOf(String(page.body.of), page.owner, id, stamp),
  );
}

export function isPacked({ signature }: LiveRecord): boolean {
  return signature === "";
}

/** Finds the packed deletions of an item. It keeps them as text, because an object for each would take several times the memory. */
export class PackedDeletions implements Summaries {
  readonly kind = pageKind.name;
  #pages: readonly LiveRecord[] = [];
  #owners: OwnerId[] = [];
  /** For each kind and shard: `,ID=STAMP=OWNER` for each deletion, with the owner's index. */
  #shardsByKind = new Map<string, Map<number, string>>();

  /** @param kind the collection's durable kind */
  find(pages: readonly LiveRecord[], kind: string, id: string): LiveRecord[] {
    this.#index(pages);
    const shard = this.#shardsByKind.get(kind)?.get(shardOf(id, SHARDS)) ?? "";
    const found: LiveRecord[] = [];
    for (let at = shard.indexOf(`,${id}=`); at >= 0; at = shard.indexOf(`,${id}=`, at + 1)) {
      const [, stamp = "", owner = ""] = shard.slice(at, at + id.length + 64).split("=");
      found.push(deletionOf(kind, this.#owners[Number.parseInt(owner, 10)] as OwnerId, id, stamp));
    }
    return found;
  }

  covers(pages: readonly LiveRecord[], record: SignedRecord): boolean {
    if (pages.length === 0 || !("body" in record) || record.kind === this.kind) return false;
    const kind = record.kind.endsWith("!") ? record.kind : `${record.kind}!`;
    // A node's own record may have the name of a collection, but it has no count.
    const isBeaten = (deletion: LiveRecord) =>
      deletion.owner === record.owner &&
      "count" in record.body &&
      compareStamps(stampOf(deletion), stampOf(record)) >= 0;
    return this.find(pages, kind, record.id).some(isBeaten);
  }

  *keysIn(page: LiveRecord): Iterable<RecordKey> {
    const durable = String(page.body.of);
    for (const [, id = ""] of matchesIn(page))
      for (const kind of [durable, durable.slice(0, -1)]) yield recordKey({ kind, owner: page.owner, id });
  }

  #index(pages: readonly LiveRecord[]): void {
    if (pages === this.#pages) return;
    const added = new Set(pages);
    const hasAll = this.#pages.every((page) => added.delete(page));
    if (!hasAll) {
      this.#owners = [];
      this.#shardsByKind = new Map();
    }
    for (const [kind, ofKind] of Map.groupBy(hasAll ? added : pages, ({ body }) => String(body.of)))
      if (/^app\..*!$/.test(kind)) this.#add(kind, ofKind);
    this.#pages = pages;
  }

  #add(kind: string, pages: readonly LiveRecord[]): void {
    const shards = this.#shardsByKind.get(kind) ?? new Map<number, string>();
    this.#shardsByKind.set(kind, shards);
    const parts = new Map<number, string[]>();
    for (const page of pages) {
      if (!this.#owners.includes(page.owner)) this.#owners.push(page.owner);
      const owner = `=${this.#owners.indexOf(page.owner)}`;
      for (const [text, id = ""] of matchesIn(page)) {
        const shard = shardOf(id, SHARDS);
        if (!parts.has(shard)) parts.set(shard, [shards.get(shard) ?? ""]);
        parts.get(shard)?.push(text, owner);
      }
    }
    for (const [shard, texts] of parts) shards.set(shard, texts.join(""));
  }
}

function matchesIn({ body }: LiveRecord): Iterable<RegExpMatchArray> {
  return typeof body.deleted === "string" ? body.deleted.matchAll(DELETION) : [];
}

function deletionOf(kind: string, owner: OwnerId, id: string, text: string): LiveRecord {
  const [at = 0, era = 0, count = 0] = text.split("+").map((digits) => Number.parseInt(digits, 36));
  const stamp: Stamp = { at, era: at + era, count: at + count };
  return { kind, owner, id, version: 0, key: "", signature: "", body: bodyOf(stamp, 0) } as LiveRecord;
}
