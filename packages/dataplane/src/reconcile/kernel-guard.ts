/** The interval between checks for changes by other programs. */
const CHECK_EVERY_MS = 100;
/** If other programs change the kernel all the time, repairs take a tenth of the time. No repair waits longer than this. */
const MAX_PAUSE_MS = 800;

export interface KernelGuardOptions {
  /** Whether another program may have changed anything since the last repair. Called up to ten times a second. */
  readonly mayHaveChanged: () => boolean;
  /** Whether the repair must start at once. */
  readonly isUrgent: () => boolean;
  readonly repair: () => Promise<void>;
}

/** Repairs at once what another program removes, such as a firewall that flushes the whole ruleset when it reloads. */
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
