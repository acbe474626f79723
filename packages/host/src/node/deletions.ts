/**
 * Lets a collection of shared values forget its old deletions. Each write gets a dot, and names the dots that it replaces. An
 * admin lists the dots that no held record names any longer, and every node then drops and refuses those writes.
 */

import { base64urlFromBytes, type JsonObject, type LiveRecord } from "@arctic/core";
import { Dots, obsoleteIn, obsoleteKind, signObsolete } from "@arctic/core/internal/fleet";
import { clock } from "../base/clock.ts";
import { compareStamps, ranked } from "../collections/change.ts";
import { isDeletion } from "../collections/item-record.ts";
import type { Entry } from "../collections/items.ts";
import type { Device } from "../device/device.ts";
import { memberWithout, OBSOLETE_WRITES } from "../fleet/features.ts";
import { deciderOf, isAdmin } from "../membership/keys.ts";

/**
 * `deletions`: the latest deletions stay as records, so that they also beat the earlier writes that have not arrived yet.
 * `ranges`: the most that one write names.
 */
export const KEPT = { deletions: 10_000, ranges: 32 };
/** A node waits one to two of these before it lists a replaced write, because another node's list may name it first. */
const LISTED_AFTER_MS = 500;
const DELETION_BYTES = 400;

/** Returns the records with a value that a deletion beats. */
function deletedValuesIn(entries: readonly Entry[]): LiveRecord[] {
  const records = entries.length < 2 ? [] : ranked(entries).map(({ record }) => record);
  const first = records.findIndex(isDeletion);
  return first < 0 ? [] : records.slice(first).filter((record) => !isDeletion(record));
}

export class Deletions {
  readonly #device: Device;
  readonly #entriesByItem: () => Iterable<readonly Entry[]>;
  readonly #run: string;
  #writes = 0;
  /** The replaced writes that neither a record nor a list names. */
  #unlisted = new Dots();
  #sinceReview = 0;
  #cancelWait: (() => void) | undefined;

  constructor(device: Device, entriesByItem: () => Iterable<readonly Entry[]>) {
    this.#device = device;
    this.#entriesByItem = entriesByItem;
    this.#run = base64urlFromBytes(device.signer().crypto.randomBytes(9));
    device.onStop(() => this.#cancelWait && this.#list());
  }

  /** Returns the fields that a new write adds to its body. */
  fieldsOver(entries: readonly Entry[]): JsonObject {
    const dot = [this.#run, this.#writes++];
    if (entries.length === 0) return { dot };
    const replaced = Dots.of(entries.map(({ record }) => record)).beyond(this.#obsolete());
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
    this.#cancelWait ??= clock.after(LISTED_AFTER_MS * (1 + this.#random()), () => this.#list());
  }

  /** Weighs what a new record of the collection leaves behind: its deletion, and the deleted values in the records of other keys. */
  note(record: LiveRecord, entries: readonly Entry[]): void {
    const wasDue = this.#isReviewDue();
    if (isDeletion(record)) this.#sinceReview += 1;
    for (const { body } of deletedValuesIn(entries)) this.#sinceReview += JSON.stringify(body).length / DELETION_BYTES;
    if (wasDue || !this.#isReviewDue()) return;
    this.#cancelWait?.();
    // Leave the turn in which the records are applied.
    this.#cancelWait = clock.after(0, () => this.#list());
  }

  #isReviewDue(): boolean {
    return this.#sinceReview >= KEPT.deletions / 4;
  }

  #list(): void {
    const { node, engine } = this.#device;
    const isReviewDue = this.#isReviewDue();
    this.#cancelWait?.();
    this.#cancelWait = undefined;
    if (isReviewDue) this.#sinceReview = 0;
    // A node of 0.8 would keep the listed writes, and so never agree with the others.
    if (!this.#isAdmin() || memberWithout(node, OBSOLETE_WRITES) !== undefined) return;
    const dots = isReviewDue ? this.#unlisted.addAll(Dots.of(this.#expired())) : this.#unlisted;
    const signer = this.#device.signer();
    const by = deciderOf(signer, signer.profile.member.clientId);
    const records = signObsolete(by, dots, node.registry.live(obsoleteKind.name), node.cluster.clients);
    this.#unlisted = new Dots();
    if (records.length > 0) engine.tryFeed({ type: "merge", records });
  }

  /** Returns the records of the old deletions, and of all deleted values. */
  #expired(): LiveRecord[] {
    const deletions: Entry[] = [];
    const values: LiveRecord[] = [];
    for (const entries of this.#entriesByItem()) {
      deletions.push(...entries.filter(({ record }) => isDeletion(record)));
      values.push(...deletedValuesIn(entries));
    }
    const old = deletions.sort((a, b) => compareStamps(b, a)).slice(KEPT.deletions);
    return [...old.map(({ record }) => record), ...values];
  }

  #obsolete(): Dots {
    const { registry, cluster } = this.#device.node;
    return obsoleteIn(registry.live(obsoleteKind.name), cluster.clients);
  }

  #isAdmin(): boolean {
    return isAdmin(this.#device.node, this.#device.profile.member.clientId);
  }

  #random(): number {
    return (this.#device.signer().crypto.randomBytes(1)[0] ?? 0) / 256;
  }
}
