/** Runs measurements of slow lines at the same time, because they need little processor time. */

export interface Job<T> {
  /** The rate that it loads the machine with. */
  readonly mbit: number;
  run(): Promise<T>;
}

/**
 * Starts the jobs from the slowest on, while their rates add up to at most `budgetMbit`. A faster job runs alone. Returns the
 * results in the order of `jobs`.
 */
export async function sideBySide<T>(jobs: readonly Job<T>[], budgetMbit: number): Promise<T[]> {
  const results = new Map<Job<T>, T>();
  const running = new Map<Job<T>, Promise<void>>();
  const busyMbit = () => [...running.keys()].reduce((sum, { mbit }) => sum + mbit, 0);
  for (const job of jobs.toSorted((a, b) => a.mbit - b.mbit)) {
    while (running.size > 0 && busyMbit() + job.mbit > budgetMbit) await Promise.race(running.values());
    const ended = job.run().then((result) => {
      results.set(job, result);
      running.delete(job);
    });
    running.set(job, ended);
  }
  await Promise.all(running.values());
  return jobs.map((job) => results.get(job) as T);
}

/** Reports a failed measurement and returns undefined, so that the others go on. */
export async function attempt<T>(name: string, measure: () => Promise<T>): Promise<T | undefined> {
  try {
    return await measure();
  } catch (error) {
    process.stderr.write(`${name}: ${error instanceof Error ? error.message : String(error)}\n`);
    return undefined;
  }
}
