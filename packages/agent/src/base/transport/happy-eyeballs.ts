/** Races the connections to the addresses of one host name (RFC 8305). Core races a peer's announced addresses. */

import type { Clock } from "../host/clock.ts";

/** The delay that RFC 8305 recommends. */
const NEXT_ATTEMPT_MS = 250;

/** Opens a connection. Must give up, and leave nothing open, if the signal aborts before the connection is open. */
type Attempt<T> = (signal: AbortSignal) => Promise<T>;

/**
 * Starts each attempt shortly after the previous attempt, or at once if that attempt fails. Resolves with the first
 * connection and aborts the other attempts. If all attempts fail, rejects with the last error.
 */
export function firstToConnect<T>(
  attempts: readonly Attempt<T>[],
  clock: Pick<Clock, "after">,
  stopped: AbortSignal,
): Promise<T> {
  const finished = new AbortController();
  const signal = AbortSignal.any([stopped, finished.signal]);
  const waiting = [...attempts];
  let failures = 0;
  let cancelNext: (() => void) | undefined;
  return new Promise((resolve, reject) => {
    const succeed = (connection: T): void => {
      cancelNext?.();
      finished.abort();
      resolve(connection);
    };
    const fail = (error: unknown): void => {
      failures += 1;
      if (failures === attempts.length) reject(error);
      else startNext();
    };
    const startNext = (): void => {
      cancelNext?.();
      if (signal.aborted) {
        reject(new Error("the agent is stopping"));
        return;
      }
      waiting.shift()?.(signal).then(succeed, fail);
      if (waiting.length > 0) cancelNext = clock.after(NEXT_ATTEMPT_MS, startNext);
    };
    startNext();
  });
}
