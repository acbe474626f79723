/**
 * Remembers the ids that a restarted node deletes before it has heard from the others. Its store may be an old copy, and
 * the others may hold such an id in a record that the copy lacks.
 */

import { type LiveRecord, versionAt } from "@arctic/core";
import { clock } from "../base/clock.ts";
import type { Device } from "../device/device.ts";
import { SYNCED_WITHIN_MS } from "../device/synced.ts";
import { contentIn } from "./kind.ts";

const MOST_IDS = 1_000;

export class EarlyDeletions {
  readonly #device: Device;
  readonly #entryName: string;
  readonly #isRestart: boolean;
  /** The oldest first. */
  readonly #deletedAtById: Map<string, number>;

  constructor(device: Device, kind: string) {
    this.#device = device;
    this.#entryName = `early deletions ${kind}`;
    this.#isRestart = device.node.cluster.writesFrom > 0;
    const stored = device.store.get(this.#entryName) as { readonly ids: [string, number][] } | undefined;
    this.#deletedAtById = new Map(stored?.ids);
  }

  /** Call it before each write of an id. */
  note(id: string, isDeletion: boolean): void {
    const { firstLinkedAt = clock.elapsedMs(), store } = this.#device;
    const isEarly = isDeletion && this.#isRestart && clock.elapsedMs() < firstLinkedAt + SYNCED_WITHIN_MS;
    if (!this.#deletedAtById.delete(id) && !isEarly) return;
    if (isEarly) this.#deletedAtById.set(id, clock.now());
    const [oldest = ""] = this.#deletedAtById.keys();
    if (this.#deletedAtById.size > MOST_IDS) this.#deletedAtById.delete(oldest);
    store.set(this.#entryName, { ids: [...this.#deletedAtById] });
  }

  /** True for a record of this node that is older than the deletion of its id. */
  beats({ body, version }: LiveRecord): boolean {
    if (this.#deletedAtById.size === 0) return false;
    const id = contentIn(body.json)?.id;
    return id !== undefined && versionAt(version) < (this.#deletedAtById.get(id) ?? 0);
  }
}
