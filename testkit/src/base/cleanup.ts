const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Runs `work`, then `cleanUp`. On SIGINT, SIGTERM or SIGHUP, runs `cleanUp` immediately and exits with 1. */
export async function withCleanup<T>(cleanUp: () => Promise<void>, work: () => Promise<T>): Promise<T> {
  let cleaning: Promise<void> | undefined;
  const cleanUpOnce = () => {
    cleaning ??= cleanUp();
    return cleaning;
  };
  const onSignal = (): void => void cleanUpOnce().finally(() => process.exit(1));
  // Ctrl-C arrives more than once: from the terminal, and from the script that forwards signals.
  for (const signal of SIGNALS) process.on(signal, onSignal);
  try {
    return await work();
  } finally {
    await cleanUpOnce();
    for (const signal of SIGNALS) process.off(signal, onSignal);
  }
}
