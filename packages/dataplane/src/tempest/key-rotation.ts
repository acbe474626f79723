import { rename, stat } from "node:fs/promises";
import { join } from "node:path";
import { hasTunnelKey, loadTunnelKey, type TunnelKey } from "./tunnel-key.ts";

/**
 * The tunnel's current key and, during a rotation, its next key. The next key is announced at once and used after the
 * overlap. Until then, peers use the current key.
 */

export interface KeyRotationOptions {
  /** The folder of the key files. */
  readonly folder: string;
  /** The time between announcing a key and using it. */
  readonly overlapMs: number;
  /** The age at which a rotation starts. If undefined, it starts only on request. */
  readonly lifetimeMs: number | undefined;
  /** Called when the tunnel has switched to the next key. */
  readonly onRotated: () => void;
  readonly onFailed: (error: unknown) => void;
}

export class KeyRotation {
  readonly #options: KeyRotationOptions;
  #current: TunnelKey;
  #next: TunnelKey | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** Pending while a rotation is starting. */
  #beginning: Promise<void> | undefined;

  private constructor(options: KeyRotationOptions, current: TunnelKey, next: TunnelKey | undefined) {
    this.#options = options;
    this.#current = current;
    this.#next = next;
  }

  /** Reads the keys, or creates the first key. If a next key exists, its overlap starts again. */
  static async open(options: KeyRotationOptions): Promise<KeyRotation> {
    const current = await loadTunnelKey(pathOf(options, "current"));
    const isChanging = await hasTunnelKey(pathOf(options, "next"));
    const rotation = new KeyRotation(
      options,
      current,
      isChanging ? await loadTunnelKey(pathOf(options, "next")) : undefined,
    );
    if (isChanging) rotation.#scheduleSwitch();
    return rotation;
  }

  /** The tunnel's current key. */
  get current(): TunnelKey {
    return this.#current;
  }

  /** The public key for the cluster, base64url. */
  get announced(): string {
    return (this.#next ?? this.#current).publicKey;
  }

  /** Creates and announces the next key, unless a next key already exists. */
  begin(): Promise<void> {
    this.#beginning ??= this.#begin().finally(() => {
      this.#beginning = undefined;
    });
    return this.#beginning;
  }

  /** Starts a rotation if the key is too old. `now` is in milliseconds since the epoch. */
  async beginIfOld(now: number): Promise<void> {
    const { lifetimeMs } = this.#options;
    if (lifetimeMs === undefined || this.#next !== undefined) return;
    const { mtimeMs } = await stat(pathOf(this.#options, "current"));
    if (now - mtimeMs > lifetimeMs) await this.begin();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  async #begin(): Promise<void> {
    if (this.#next !== undefined) return;
    this.#next = await loadTunnelKey(pathOf(this.#options, "next"));
    this.#scheduleSwitch();
  }

  #scheduleSwitch(): void {
    const { overlapMs, onRotated, onFailed } = this.#options;
    this.#timer = setTimeout(() => {
      this.#switchKey().then(onRotated, (error: unknown) => {
        onFailed(error);
        this.#scheduleSwitch();
      });
    }, overlapMs).unref();
  }

  async #switchKey(): Promise<void> {
    if (this.#next === undefined) return;
    await rename(pathOf(this.#options, "next"), pathOf(this.#options, "current"));
    this.#current = this.#next;
    this.#next = undefined;
  }
}

const pathOf = ({ folder }: KeyRotationOptions, which: "current" | "next"): string =>
  join(folder, which === "current" ? "tunnel.key" : "tunnel-next.key");
