/**
 * The times of `twins`.
 *
 * A shared address is remembered for many probes.
 */

export const PROBE_EVERY_MS = 2000;

export const SHARED_ADDRESSES_TIMING = {
  /** A twin's report arrives well within this time. */
  rememberMs: 60_000,
};
