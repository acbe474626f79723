/** Parses dates and times that a user types into the CLI or the dashboard. */
import { type MomentUse, momentReader, type Reader } from "@arctic/core/readers";

/** Returns a reader that interprets dates and times with this machine's clock and time zone. */
export function localMomentReader(use: MomentUse, clock: () => number = () => Date.now()): Reader<string> {
  return (given) => momentReader(use, { now: clock(), offsetMinutesAt })(given);
}

function offsetMinutesAt(at: number): number {
  return -new Date(at).getTimezoneOffset();
}
