/** Serves 0.6, which knows a suspension only as a device that expired in 1970. */

import type { LiveRecord } from "../registry/record.ts";

/** Whether a batch is a run of `arctic devices resume`. A 0.6 CLI resumes a device by giving it an ordinary expiry. */
export function isResumingBatch(batch: unknown): boolean {
  return typeof batch === "string" && batch.endsWith(" devices resume");
}

/** Whether a 0.6 CLI has signed this record of a device to end the suspension. */
export function isOldResumption(record: LiveRecord, suspension: LiveRecord): boolean {
  const { batch } = record as { readonly batch?: unknown };
  return record.version > suspension.version && isResumingBatch(batch) && record.body.resumes !== true;
}

/** Whether the record of a device only stands in for a suspended enrolled device. See the client's `standInStatement`. */
export function isStandIn({ body }: LiveRecord): boolean {
  return body.stands_in === true;
}
