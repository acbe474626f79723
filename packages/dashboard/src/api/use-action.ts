import { useState } from "preact/hooks";

interface Action<T> {
  readonly isRunning: boolean;
  /** The result of the latest run, once it has finished. */
  readonly result: T | undefined;
  readonly refusal: Error | undefined;
  /** Does nothing while an earlier call is running. */
  run(act: () => Promise<T>): void;
}

/** Tracks the progress of a request that the user starts. */
export function useAction<T>(): Action<T> {
  const [{ isRunning = false, result, refusal }, set] = useState<Partial<Omit<Action<T>, "run">>>({});
  const run = (act: () => Promise<T>): void => {
    if (isRunning) return;
    set({ isRunning: true });
    void act().then(
      (value) => set({ result: value }),
      (error: Error) => set({ refusal: error }),
    );
  };
  return { isRunning, result, refusal, run };
}
