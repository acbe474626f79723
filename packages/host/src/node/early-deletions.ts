/**
 * Remembers the ids that a restarted node deletes before it has heard from the others. Its store may be an old copy, and
 * the others may hold such an id in a record that the copy lacks.
 */

import { type LiveRecord, versionAt } from "@arctic/core";
import { clock } from "../base/clock.ts";
import { shardOf } from "../base/shard.ts";
import type { Device } from "../device/device.ts";
import { contentIn, RECORD_LIMITS } from "./kind.ts";

/** Each shard is an entry of the store, so that a deletion rewrites only a small part of the ids. */
const SHARDS = 256;
/** Even the fullest shard holds its part of as many ids as a node can have records. */
const MOST_IN_SHARD = (2 * RECORD_LIMITS.limitPerOwner) / SHARDS;

export class EarlyDeletions {
  readonly #device: Device;
  readonly #kind: string;
  readonly #isRestart: boolean;
  /** The time of each id's deletion, the oldest first, by the name of the shard's entry. */
  readonly #shardByName = new Map<string, Map<string, number>>();

  constructor(device: Device, kind: string) {
    this.#device = device;
    this.#kind = kind;
    this.#isRestart = device.node.cluster.writesFrom > 0;
    for (let shard = 0; shard < SHARDS; shard += 1) {
      const name = `early deletions ${kind} ${shard}`;
      const stored = device.store.get(name) as { readonly ids: [string, number][] } | undefined;
      if (stored !== undefined) this.#shardByName.set(name, new Map(stored.ids));
    }
  }

  /** Call it before each write of an id. */
  note(id: string, isDeletion: boolean): void {
    const { isCatchingUp, store } = this.#device;
    const isEarly = isDeletion && this.#isRestart && isCatchingUp;
    const name = this.#nameOf(id);
    if (!this.#shardByName.get(name)?.delete(id) && !isEarly) return;
    const shard = this.#shardByName.get(name) ?? new Map<string, number>();
    this.#shardByName.set(name, shard);
    if (isEarly) shard.set(id, clock.now());
    const [oldest = ""] = shard.keys();
    if (shard.size > MOST_IN_SHARD) shard.delete(oldest);
    store.set(name, { ids: [...shard] });
  }

  /** True for a record of this node that is older than the deletion of its id. */
  beats({ body, version }: LiveRecord): boolean {
    if (this.#shardByName.size === 0) return false;
    const id = contentIn(body.json)?.id;
    return id !== undefined && versionAt(version) < (this.#shardByName.get(this.#nameOf(id))?.get(id) ?? 0);
  }

  #nameOf(id: string): string {
    return `early deletions ${this.#kind} ${shardOf(id, SHARDS)}`;
  }
}
