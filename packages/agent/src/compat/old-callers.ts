/** Serves the CLI and the typed client of 0.2 to 0.4: says which records a caller signs. */
import type { SignedRecord } from "@arctic/core";
import { isTombstone } from "@arctic/core";
import { basisOf, policySubjectOf } from "@arctic/core/access";

/**
 * Since 0.3. The 0.2 CLI and typed client send no `User-Agent`. Their services get no approval, so a cluster that they
 * found must not require approvals.
 */
export function signsApprovals(isDirect: boolean, userAgent: string | null): boolean {
  return !isDirect || userAgent !== null;
}

/** Since 0.5. A 0.4 client signs neither a basis nor removals, and its first record shows that. */
export function signsRemovals(firstRecord: SignedRecord): boolean {
  return basisOf(firstRecord) !== undefined;
}

/** Whether a caller signs suspensions, as far as its records tell. Up to 0.6, a client signs only the device. */
export function signsSuspensions(records: readonly SignedRecord[]): boolean {
  return records.length === 0 || records.some(({ id }) => policySubjectOf(id).startsWith("suspension:"));
}

/** Whether a caller has signed this subject without a descriptive field. Up to 0.6, a client knows neither of these. */
export function isSignedWithout(
  records: readonly SignedRecord[],
  subject: string,
  field: "opens_gateways" | "max_age_seconds",
): boolean {
  const record = records.find(({ id }) => policySubjectOf(id) === subject);
  return record !== undefined && !isTombstone(record) && !Object(record.body.about)[field];
}
