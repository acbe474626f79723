/** Numbers the deletions of a collection of shared values, and lets the old ones expire, so that memory follows the live values. */

import type { JsonObject, LiveRecord } from "@arctic/core";
import { deletionCheckpointKind, serialOf, signDeletionCheckpoint } from "@arctic/core/internal/fleet";
import { clock } from "../base/clock.ts";
import { HostError } from "../base/host-error.ts";
import { compareRanks, isDeletion, stampOf } from "../collections/item-record.ts";
import type { Device } from "../device/device.ts";
import { deciderOf, isAdmin } from "../membership/keys.ts";

/** How many of the latest deletions stay: if all members have them, and otherwise. */
const KEPT = { confirmed: 10_000, unconfirmed: 100_000 } as const;
const REVIEWED_EVERY = 2_500;
const CONFIRMED_WITHIN_MS = 120_000;
/** A member without a link to this node cannot confirm. It gets this long to receive a deletion through other members. */
const SPREADS_WITHIN_MS = 60_000;

export class Deletions {
  readonly #device: Device;
  readonly #kind: string;
  readonly #sign: (kind: string, id: string, body: JsonObject) => unknown;
  #highest = 0;
  #sinceReview = 0;
  #isReviewing = false;
  #cancelWait: (() => void) | undefined;

  /** @param sign signs a record of the collection. Throws HostError */
  constructor(device: Device, kind: string, sign: (kind: string, id: string, body: JsonObject) => unknown) {
    this.#device = device;
    this.#kind = kind;
    this.#sign = sign;
    device.onStop(() => this.#cancelWait?.());
  }

  /** Returns a number above all known deletions. It follows the clock, so that it also exceeds most unknown deletions. */
  nextSerial(): number {
    const checkpoints = this.#device.node.registry.live(deletionCheckpointKind.name);
    const expired = checkpoints.filter(({ id }) => `${id}!` === this.#kind).map(({ body }) => Number(body.until));
    this.#highest = Math.max(this.#highest, Math.floor(clock.now()) - 1, ...expired) + 1;
    return this.#highest;
  }

  /** Counts the deletions among new records of the collection. */
  note(records: readonly LiveRecord[]): void {
    for (const serial of records.flatMap((record) => serialOf(record) ?? [])) {
      if (Number.isSafeInteger(2 * serial)) this.#highest = Math.max(this.#highest, serial);
      this.#sinceReview += 1;
    }
    if (this.#sinceReview >= REVIEWED_EVERY && !this.#isReviewing) void this.#review();
  }

  async #review(): Promise<void> {
    const device = this.#device;
    this.#sinceReview = 0;
    this.#isReviewing = true;
    try {
      // Leave the turn in which the records are applied.
      await this.#wait(0);
      if (isAdmin(device.node, device.profile.member.clientId)) await this.#expireOld();
    } catch (error) {
      // The node has stopped, or can no longer write. Another admin then does this work.
      if (!(error instanceof HostError)) throw error;
    } finally {
      this.#isReviewing = false;
    }
    this.note([]);
  }

  async #expireOld(): Promise<void> {
    const records = this.#device.node.registry.live(this.#kind);
    const serials = records.flatMap((record) => serialOf(record) ?? []).sort((a, b) => b - a);
    // Several deletions may have one number.
    const untilKeeping = (count: number) => (serials.length > count ? (serials[count - 1] as number) - 1 : undefined);
    const until = untilKeeping(KEPT.confirmed);
    if (until === undefined) return;
    this.#keepShadowing(records, until);
    this.#expire(untilKeeping(KEPT.unconfirmed));
    if (await this.#haveAllMembersReceived()) this.#expire(until);
  }

  /** A value that another key has signed stays below its deletion, and would show again. Such a deletion must not expire. */
  #keepShadowing(records: readonly LiveRecord[], until: number): void {
    const values = new Set(records.filter((record) => !isDeletion(record)).map(({ id }) => id));
    const winnerById = new Map(
      records
        .filter(({ id }) => values.has(id))
        .sort(compareRanks)
        .map((record) => [record.id, record]),
    );
    for (const winner of winnerById.values()) {
      if ((serialOf(winner) ?? Number.POSITIVE_INFINITY) > until) continue;
      const { serial: _, ...body } = winner.body;
      this.#sign(this.#kind, winner.id, { ...body, count: stampOf(winner).count + 1 });
    }
  }

  async #haveAllMembersReceived(): Promise<boolean> {
    const device = this.#device;
    const members = () => device.node.peers.list().filter(({ standing }) => standing === "member");
    const areRunning = () => members().every(({ link, reachedBy }) => link !== undefined || reachedBy > 0);
    if (members().length === 0) return true;
    if (!areRunning() || !(await device.methods.synced(CONFIRMED_WITHIN_MS))) return false;
    if (members().some(({ link }) => link === undefined)) await this.#wait(SPREADS_WITHIN_MS);
    return areRunning();
  }

  #expire(until: number | undefined): void {
    if (until === undefined) return;
    const signer = this.#device.signer();
    const checkpoint = signDeletionCheckpoint(deciderOf(signer, signer.profile.member.clientId), this.#kind, until);
    this.#device.engine.tryFeed({ type: "merge", records: [checkpoint] });
  }

  #wait(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#cancelWait = clock.after(delayMs, resolve);
    });
  }
}
