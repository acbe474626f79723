/** The interval between checks for changes by other programs. */
import { KERNEL_GUARD_TIMING } from "../../base/timing/reconcile.ts";

export interface KernelGuardOptions {
  /** Whether another program may have changed anything since the last repair. Called up to ten times a second. */
  readonly mayHaveChanged: () => boolean;
  /** Whether the repair must start at once. */
  readonly isUrgent: () => boolean;
  readonly isSiteIdle?: () => boolean;
  readonly repair: () => Promise<void>;
}

/** Promptly restores what another program removes, for example when a firewall reload flushes the whole ruleset. */
export class KernelGuard {
  readonly #options: KernelGuardOptions;
  #timer: NodeJS.Timeout | undefined;
  #pausedUntil = 0;
  #isStopped = false;

  constructor(options: KernelGuardOptions) {
    this.#options = options;
  }

  start(): void {
    const everyMs = KERNEL_GUARD_TIMING[this.#options.isSiteIdle?.() ? "idleCheckEveryMs" : "checkEveryMs"];
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#check().finally(() => this.start()), everyMs);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  async #check(): Promise<void> {
    const { mayHaveChanged, isUrgent, repair } = this.#options;
    const startedAt = performance.now();
    if (startedAt < this.#pausedUntil ? !isUrgent() : !mayHaveChanged()) return;
    await repair();
    const endedAt = performance.now();
    this.#pausedUntil = endedAt + Math.min(KERNEL_GUARD_TIMING.maxPauseMs, 9 * (endedAt - startedAt));
  }
}
