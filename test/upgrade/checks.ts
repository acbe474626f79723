/** Runs the steps of an upgrade, and prints their results. */
export class Checks {
  passed = 0;

  /** Throws the step's error, because each step depends on those before it. */
  async need(title: string, work: () => Promise<unknown>): Promise<void> {
    const startedAt = performance.now();
    const detail = await work().catch((error: unknown) => {
      console.log(`✗ ${title}`);
      throw error;
    });
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    console.log(`✓ ${title} (${seconds} s)${typeof detail === "string" ? `: ${detail}` : ""}`);
    this.passed += 1;
  }
}
