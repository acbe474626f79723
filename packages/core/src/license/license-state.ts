import { median } from "../base/collections.ts";
import * as LIMITS from "../base/limits.ts";
import { type Millis, msFromRfc3339 } from "../base/time.ts";
import type { License } from "./license.ts";

/** `valid` and `warning` and `grace` allow everything; `read_only` refuses operator writes; `suspended` stops services. */
export type LicenseState = "valid" | "warning" | "grace" | "read_only" | "suspended";

const STATES: readonly LicenseState[] = ["valid", "warning", "grace", "read_only", "suspended"];

/** Returns the state that follows from the license's dates at an instant. */
export function licenseStateAt(license: License, now: Millis): LicenseState {
  const expiresAt = msFromRfc3339(license.expires_at) ?? 0;
  if (now < expiresAt - LIMITS.licenseWarningMs) return "valid";
  if (now < expiresAt) return "warning";
  if (now < expiresAt + LIMITS.licenseGraceMs) return "grace";
  if (now < expiresAt + LIMITS.licenseGraceMs + LIMITS.licenseReadOnlyMs) return "read_only";
  return "suspended";
}

/**
 * A license's state, which follows its dates with a delay. Stored, so that a restart neither speeds it up nor resets
 * it.
 */
export interface LicenseProgress {
  readonly state: LicenseState;
  /** Running time in milliseconds since the dates began to call for a later state. 0 if they do not. */
  readonly behindMs: number;
}

/**
 * The progress after `elapsedMs` of running. The state advances by one step at most, after an hour of running, and only
 * if the clock agrees with
 * the linked peers' clocks. It goes back at once.
 * @param skewsMs the linked peers' clocks minus ours
 */
export function advanceLicense(
  progress: LicenseProgress,
  facts: { readonly byDates: LicenseState; readonly elapsedMs: number; readonly skewsMs: readonly number[] },
): LicenseProgress {
  const at = STATES.indexOf(progress.state);
  const target = STATES.indexOf(facts.byDates);
  if (Math.abs(median(facts.skewsMs)) > LIMITS.licenseClockTrustMs) return progress;
  if (target <= at) return { state: facts.byDates, behindMs: 0 };
  const behindMs = progress.behindMs + Math.max(0, Math.min(facts.elapsedMs, LIMITS.licenseTickMs));
  const next = STATES[at + 1];
  return behindMs >= LIMITS.licenseStepAfterMs && next !== undefined
    ? { state: next, behindMs: 0 }
    : { state: progress.state, behindMs };
}

/**
 * Returns the progress after the license was replaced. The state goes back if the new dates allow more, and never
 * advances.
 */
export function renewedLicense(progress: LicenseProgress, byDates: LicenseState): LicenseProgress {
  return STATES.indexOf(byDates) < STATES.indexOf(progress.state) ? { state: byDates, behindMs: 0 } : progress;
}
