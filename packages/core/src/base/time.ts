/** Milliseconds: a duration, or an instant. Instants are counted from the Unix epoch (UTC) unless their name says otherwise. */
export type Millis = number;

/** The current time on both clocks of a host. */
export interface Now {
  /** Time since the Unix epoch. Jumps when the clock is set. Use it for dates that other peers or people read. */
  readonly wall: Millis;
  /** Time since an arbitrary instant. Never jumps. Use it for timers, intervals and timeouts. */
  readonly monotonic: Millis;
}

export const SECOND_MS = 1000;
export const MINUTE_MS = 60 * SECOND_MS;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

const RFC3339_UTC = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,3})?Z$/;

/**
 * Formats an instant as RFC 3339 in UTC with milliseconds, the format of all dates on the wire.
 * @example
 * ```ts
 * const issued_at = rfc3339FromMs(Date.now());
 * ```
 */
export function rfc3339FromMs(at: Millis): string {
  return new Date(at).toISOString();
}

/**
 * The instant, or `undefined` if the text is not an RFC 3339 UTC time (RFC 3339 section 5.6, `Z` only).
 * @example
 * ```ts
 * const hasExpired = (msFromRfc3339(license.expires_at) ?? 0) <= Date.now();
 * ```
 */
export function msFromRfc3339(text: string): Millis | undefined {
  if (!RFC3339_UTC.test(text)) return undefined;
  const at = Date.parse(text);
  if (!Number.isSafeInteger(at)) return undefined;
  // Reject overflowing dates by comparing the day: `Date` reads 2026-02-30 as 2 March, and 24:00 as the next day.
  return new Date(at).getUTCDate() === Number(text.slice(8, 10)) ? at : undefined;
}
