/** The interval between checks for changes by other programs. */
const CHECK_EVERY_MS = 100;
/**
 * The longest pause between repairs. If other programs change the kernel constantly, the pauses limit repairs to a
 * tenth of the time, up to this maximum.
 */
const MAX_PAUSE_MS = 800;

export interface KernelGuardOptions {
  /** Whether another program may have changed anything since the last repair. Called up to ten times a second. */
  readonly mayHaveChanged: () => boolean;
  /** Whether the repair must start at once. */
  readonly isUrgent: () => boolean;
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
    if (!this.#isStopped)
      this.#timer = setTimeout(() => void this.#check().finally(() => this.start()), CHECK_EVERY_MS);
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
    this.#pausedUntil = endedAt + Math.min(MAX_PAUSE_MS, 9 * (endedAt - startedAt));
  }
}
