/**
 * Runs checks, and prints a line with the duration of each. `check` rethrows the error of a failed check, since later
 * checks depend on it.
 */
export class Checks {
  #passed = 0;
  #failed = 0;

  async check(sentence: string, work: () => Promise<unknown>): Promise<void> {
    const startedAt = performance.now();
    const seconds = () => `${((performance.now() - startedAt) / 1_000).toFixed(1)} s`;
    try {
      await work();
      this.#passed += 1;
      process.stdout.write(`✓ ${sentence} (${seconds()})\n`);
    } catch (error) {
      this.#failed += 1;
      process.stdout.write(`✗ ${sentence} (${seconds()})\n`);
      throw error;
    }
  }

  /** The summary. A test that ended before its first check counts as failed. */
  get summary(): string {
    return `${this.#passed} passed, ${Math.max(this.#failed, this.hasFailed ? 1 : 0)} failed`;
  }

  get hasFailed(): boolean {
    return this.#failed > 0 || this.#passed === 0;
  }
}
