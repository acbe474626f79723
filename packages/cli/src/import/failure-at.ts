import { MAX_IMPORTED } from "@arctic/client/schema";
import { type Failure, usageFailure } from "../host/failure.ts";

/** Refuses an imported file. The text must not quote a value that may be a secret. */
export function failureAt(line: number, text: string): Failure {
  return usageFailure(`line ${line}: ${text.replace(/\.$/, "")}.`, "Nothing was changed.");
}

/** Throws a Failure for more devices than one import takes. */
export function checkCount(count: number): void {
  if (count > MAX_IMPORTED)
    throw usageFailure(`the file has more than ${MAX_IMPORTED} devices.`, "Split it. Nothing was changed.");
}
