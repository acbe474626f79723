import { msFromRfc3339, rfc3339FromMs } from "@arctic/core";
import { usageFailure } from "../host/failure.ts";

/** An RFC 3339 UTC time from a flag, as the API takes it; `undefined` if the flag is not given. */
export function timeFrom<Name extends string>(
  flags: { readonly [name in Name]?: string | undefined },
  name: Name,
): string | undefined {
  const text = flags[name];
  if (text === undefined) return undefined;
  const at = msFromRfc3339(text);
  if (at === undefined)
    throw usageFailure(`--${name} ${text} is not a time.`, "Use RFC 3339 in UTC, such as 2026-03-01T08:00:00Z.");
  return rfc3339FromMs(at);
}
