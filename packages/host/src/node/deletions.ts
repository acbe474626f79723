/**
 * Lets a collection of shared values forget its old deletions. Each write gets a dot, and names the dots that it replaces. An
 * admin packs the deletions into pages, and lists the dots that no held record names any longer. Every node then drops and refuses
 * those writes, even after their page has expired.
 */

import { base64urlFromBytes, type Decider, type JsonObject, type LiveRecord, nextVersion } from "@arctic/core";
import { Dots, issueRecord, obsoleteIn, obsoleteKind, signObsolete } from "@arctic/core/internal/fleet";
import { clock } from "../base/clock.ts";
import { ranked } from "../collections/change.ts";
import { isDeletion } from "../collections/item-record.ts";
import type { Entry } from "../collections/items.ts";
import { isPacked, isPageOf, PACKED, pageKind, pagesFor } from "../collections/packed-deletions.ts";
import type { Device } from "../device/device.ts";
import { deciderOf, isAdmin } from "../membership/keys.ts";

/**
 * `deletions`: the latest deletions stay in pages, so that they also beat the earlier writes that have not arrived yet.
 * `ranges`: the most that one write names.
 */
export const KEPT = { deletions: 250_000, ranges: 32 };
/** The nodes take turns of this length in the order of their ids, so that usually only the first has anything to write. */
const TURN_MS = 500;
const DELETION_BYTES = 400;

/** Returns the records with a value that another key's write beats. */
function beatenValuesIn(entries: readonly Entry[]): LiveRecord[] {
  return ranked(entries)
    .slice(1)
    .flatMap(({ record }) => (isDeletion(record) ? [] : record));
}

export class Deletions {
  readonly #device: Device;
  readonly #kind: string;
  readonly #entriesByItem: () => Iterable<readonly Entry[]>;
  /** The runs of one node begin with the same text. */
  readonly #runPrefix: string;
  readonly #run: string;
  #writes = 0;
  /** The replaced writes that neither a record nor a list names. */
  #unlisted = new Dots();
  #sinceReview = 0;
  #cancelWait: (() => void) | undefined;

  constructor(device: Device, kind: string, entriesByItem: () => Iterable<readonly Entry[]>) {
    this.#device = device;
    this.#kind = kind;
    this.#entriesByItem = entriesByItem;
    this.#runPrefix = device.id.slice(-4);
    this.#run = this.#runPrefix + this.#randomText(9);
    device.onStop(() => this.#cancelWait && this.#list());
  }

  isOfEarlierRun({ body }: LiveRecord): boolean {
    const run: unknown = Array.isArray(body.dot) && body.dot[0];
    return typeof run === "string" && run !== this.#run && run.startsWith(this.#runPrefix);
  }

  /** Returns the fields that a new write adds to its body. */
  fieldsOver(entries: readonly Entry[]): JsonObject {
    const dot = [this.#run, this.#writes++];
    const held = heldIn(entries);
    if (held.length === 0) return { dot };
    const replaced = Dots.of(held).beyond(this.#obsolete());
    const [replaces] = replaced.rangeCount <= KEPT.ranges ? replaced.encoded() : [];
    return { dot, ...(replaces && { replaces }) };
  }

  /** Call it when a record takes the place of another record in the registry. */
  noteReplaced(before: LiveRecord, after: LiveRecord): void {
    const unnamed = Dots.of([before])
      .beyond(Dots.of([after]))
      .beyond(this.#obsolete());
    if (unnamed.rangeCount === 0 || !this.#isAdmin()) return;
    this.#unlisted.addAll(unnamed);
    this.#awaitTurn();
  }

  /** Weighs what a new record of the collection leaves behind: its deletion, and the beaten values in the records of other keys. */
  note(record: LiveRecord, entries: readonly Entry[]): void {
    if (isDeletion(record)) this.#sinceReview += 1;
    this.#sinceReview += weightOf(beatenValuesIn(entries));
    if (this.#sinceReview >= PACKED.from) this.#awaitTurn();
  }

  #awaitTurn(): void {
    const { node, id } = this.#device;
    const earlier = () => node.peers.list().filter(({ peerId, reachedBy }) => peerId < id && reachedBy > 0);
    this.#cancelWait ??= clock.after(TURN_MS * earlier().length, () => this.#list());
  }

  #list(): void {
    const { node, engine, profile } = this.#device;
    const isReviewDue = this.#sinceReview >= PACKED.from;
    this.#cancelWait?.();
    this.#cancelWait = undefined;
    if (isReviewDue) this.#sinceReview = 0;
    if (!this.#isAdmin()) return;
    const by = deciderOf(this.#device.signer(), profile.member.clientId);
    const pages = isReviewDue ? this.#review(by) : [];
    const lists = signObsolete(by, this.#unlisted, node.registry.live(obsoleteKind.name), node.cluster.clients);
    this.#unlisted = new Dots();
    if (pages.length + lists.length > 0) engine.tryFeed({ type: "merge", records: [...pages, ...lists] });
  }

  /** Returns pages for the held deletions. Adds those deletions, all beaten values and the expired pages to the unlisted writes. */
  #review({ crypto, operator, customerId, now }: Decider): LiveRecord[] {
    const deletions: LiveRecord[] = [];
    const values: LiveRecord[] = [];
    for (const entries of this.#entriesByItem()) {
      deletions.push(...heldIn(entries).filter(isDeletion));
      values.push(...beatenValuesIn(entries));
    }
    const weight = deletions.length + weightOf(values);
    if (weight < PACKED.from) {
      // Another node has been first.
      this.#sinceReview = weight;
      return [];
    }
    const held = this.#device.node.registry.live(pageKind.name).filter((page) => isPageOf(this.#kind, page));
    let total = Math.max(0, ...held.map(totalOf));
    this.#unlisted.addAll(Dots.of([...deletions, ...values, ...expiredAmong(held, total)]));
    return pagesFor(this.#kind, deletions).map((page) => {
      total += String(page.deleted).split(",").length - 1;
      const head = { kind: pageKind.name, id: this.#randomText(12), version: nextVersion(undefined, now), customerId };
      return issueRecord(crypto, operator, head, { body: { ...page, total, ...this.fieldsOver([]) } }) as LiveRecord;
    });
  }

  #obsolete(): Dots {
    const { registry, cluster } = this.#device.node;
    return obsoleteIn(registry.live(obsoleteKind.name), cluster.clients);
  }

  #isAdmin(): boolean {
    return isAdmin(this.#device.node, this.#device.profile.member.clientId);
  }

  #randomText(bytes: number): string {
    return base64urlFromBytes(this.#device.signer().crypto.randomBytes(bytes));
  }
}

function heldIn(entries: readonly Entry[]): LiveRecord[] {
  return entries.map(({ record }) => record).filter((record) => !isPacked(record));
}

/** Returns the number of deletions that take as much memory as these records. */
function weightOf(records: readonly LiveRecord[]): number {
  return records.reduce((weight, { body }) => weight + JSON.stringify(body).length / DELETION_BYTES, 0);
}

/** Returns how many deletions the collection had packed up to the end of a page. */
function totalOf({ body }: LiveRecord): number {
  return Number(body.total) || 0;
}

/** Pages expire many at a time, because each node then builds its index again. */
function expiredAmong(pages: readonly LiveRecord[], total: number): LiveRecord[] {
  const before = (share: number) => pages.filter((page) => totalOf(page) <= total - share * KEPT.deletions);
  return before(1.1).length > 0 ? before(1) : [];
}
