/** Reads the resumptions that a 0.6 CLI has signed: a version of the device, which only the name of its batch tells from an edit. */
import type { LiveRecord } from "../../registry/record.ts";

/** Whether this record of a device ends the suspension. A later resumption has a record of its own, and the note `resumes`. */
export function isResumptionByBatch(record: LiveRecord, suspension: LiveRecord): boolean {
  const { batch } = record as { readonly batch?: unknown };
  const isResuming = typeof batch === "string" && batch.endsWith(" devices resume");
  return isResuming && record.version > suspension.version && record.body.resumes !== true;
}
