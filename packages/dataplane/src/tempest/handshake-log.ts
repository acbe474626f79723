/**
 * Remembers the last handshake of each device key. WireGuard forgets the handshake when the interface or the key is
 * removed.
 */
import * as z from "zod";
import type { StateDir } from "../base/linux/state-dir.ts";
import type { HandshakeHistory } from "../plan/contract/plan.ts";

export const DEVICE_HANDSHAKES_FILE = "device-handshakes.json";

/** Replaced and deleted keys stay in the log until later handshakes displace them. */
const MAX_KEYS = 10_000;

const fileSchema = z.record(z.string(), z.int().min(0));

export class HandshakeLog {
  readonly #state: Pick<StateDir, "recall" | "save">;
  readonly #now: () => number;
  readonly #timeByKey = new Map<string, number>();
  readonly #loading: Promise<void>;
  /** A killed data plane may not have saved its last handshakes, so the log is complete only from this process's start. */
  #completeSince: number;

  constructor(state: Pick<StateDir, "recall" | "save">, now: () => number = Date.now) {
    this.#state = state;
    this.#now = now;
    this.#completeSince = now();
    this.#loading = state.recall(DEVICE_HANDSHAKES_FILE, fileSchema).then((saved = {}) => {
      for (const [key, time] of Object.entries(saved)) this.#add(key, time);
    });
  }

  /** Adds the handshakes that the interface reports, in Unix milliseconds by public key. */
  record(statusByKey: ReadonlyMap<string, { readonly handshakeAt?: number | undefined }>): void {
    for (const [key, { handshakeAt }] of statusByKey) {
      if (handshakeAt !== undefined) this.#add(key, handshakeAt);
    }
  }

  /** Notes that handshakes may have been missed until now, because the interface was lost. */
  markGap(): void {
    this.#completeSince = this.#now();
  }

  async history(): Promise<HandshakeHistory> {
    await this.#loading;
    const entries = [...this.#timeByKey].map(([key, time]) => [key, new Date(time).toISOString()]);
    return { complete_since: new Date(this.#completeSince).toISOString(), handshakes: Object.fromEntries(entries) };
  }

  async save(): Promise<void> {
    await this.#loading;
    const displaced = [...this.#timeByKey].sort((a, b) => b[1] - a[1]).slice(MAX_KEYS);
    for (const [key, time] of displaced) {
      this.#timeByKey.delete(key);
      this.#completeSince = Math.max(this.#completeSince, time);
    }
    if (this.#timeByKey.size > 0)
      await this.#state.save(DEVICE_HANDSHAKES_FILE, JSON.stringify(Object.fromEntries(this.#timeByKey)));
  }

  #add(key: string, time: number): void {
    this.#timeByKey.set(key, Math.max(Math.floor(time), this.#timeByKey.get(key) ?? 0));
  }
}
