/** Runs measurements of slow paths concurrently, because they need little CPU time. */

export interface Job<T> {
  /** The traffic rate with which the job loads the machine. */
  readonly mbit: number;
  run(): Promise<T>;
}

/**
 * Starts the jobs, slowest first, as long as their rates add up to at most `budgetMbit`. A job above the budget runs
 * alone. Returns the results in the order of `jobs`.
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

/** Reports a failed measurement and returns undefined, so that the other measurements continue. */
export async function attempt<T>(name: string, measure: () => Promise<T>): Promise<T | undefined> {
  try {
    return await measure();
  } catch (error) {
    process.stderr.write(`${name}: ${error instanceof Error ? error.message : String(error)}\n`);
    return undefined;
  }
}
