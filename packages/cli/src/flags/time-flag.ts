import { localMomentReader } from "@arctic/agent/client/portable";
import { readTime } from "@arctic/core/readers";
import { valueFrom } from "../host/failure.ts";
import { flagReadBy } from "../oclif/read-flags.ts";

/** A flag for the start of a period, such as `24h` or `yesterday`. Its value is RFC 3339 in UTC. */
export const sinceFlag = flagReadBy(localMomentReader("since"));

/** A flag for the end of a period. A day without a time is included, so the value may lie in the future. */
export const untilFlag = flagReadBy(localMomentReader("until"));

/** The time of a flag in UTC, as the API takes it; `undefined` if the flag is not given. */
export function timeFrom<Name extends string>(
  flags: { readonly [name in Name]?: string | undefined },
  name: Name,
): string | undefined {
  const text = flags[name];
  return text === undefined ? undefined : valueFrom(`--${name}`, text, readTime);
}
