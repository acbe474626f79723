import { readTime } from "@arctic/core/readers";
import { valueFrom } from "../host/failure.ts";

/** The time of a flag in UTC, as the API takes it; `undefined` if the flag is not given. */
export function timeFrom<Name extends string>(
  flags: { readonly [name in Name]?: string | undefined },
  name: Name,
): string | undefined {
  const text = flags[name];
  return text === undefined ? undefined : valueFrom(`--${name}`, text, readTime);
}
