import { HOUR_MS, type Millis, SECOND_MS } from "../../base/time.ts";

/** The times of the first and the last attempt. Monotonic. */
export interface Attempts {
  readonly firstAt: Millis;
  readonly lastAt: Millis;
}

/**
 * Returns the attempts updated with another attempt at `now`, or `undefined` if it is too early. The pause after an
 * attempt is twice the time from the first attempt to the last, so it grows from a second to an hour.
 */
export function tryAgain(attempts: Attempts | undefined, now: Millis): Attempts | undefined {
  if (attempts === undefined) return { firstAt: now, lastAt: now };
  const { firstAt, lastAt } = attempts;
  const pauseMs = Math.min(HOUR_MS, Math.max(SECOND_MS, 2 * (lastAt - firstAt)));
  return now < lastAt + pauseMs ? undefined : { firstAt, lastAt: now };
}
