import { useState } from "preact/hooks";
import { RequestError } from "./request.ts";

interface Action<T> {
  readonly isRunning: boolean;
  /** The result of the latest run, once it has finished. */
  readonly result: T | undefined;
  readonly refusal: RequestError | undefined;
  run(act: () => Promise<T>): void;
}

/** Tracks the progress of a request that the user starts. */
export function useAction<T>(): Action<T> {
  const [{ isRunning, result, refusal }, set] = useState<Partial<Omit<Action<T>, "run">>>({});
  const run = (act: () => Promise<T>): void => {
    set({ isRunning: true });
    void act().then(
      (value) => set({ result: value }),
      (error: unknown) =>
        set({ refusal: error instanceof RequestError ? error : new RequestError(0, "", String(error)) }),
    );
  };
  return { isRunning: isRunning === true, result, refusal, run };
}
