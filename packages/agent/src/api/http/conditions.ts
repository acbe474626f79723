/** Conditional writes (RFC 9110 section 13): a change is made only if the resource is still as its caller read it. */

import type { Conditions } from "@arctic/controlplane/agent";
import type { Answer, RequestHeaders } from "./message.ts";

export function conditionsFrom(headers: RequestHeaders): Conditions {
  return { if_match: headers.get("if-match") ?? undefined, if_none_match: headers.get("if-none-match") ?? undefined };
}

/** Copies the field `etag` of a JSON reply into a header, because relayed responses arrive without headers. */
export function withEtagHeader(answer: Answer): Answer {
  const tag = /"etag":"\\"(\w+)\\""/.exec(answer.body)?.[1];
  return tag === undefined ? answer : { ...answer, headers: { ...answer.headers, etag: `"${tag}"` } };
}
