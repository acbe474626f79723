/** Conditional writes (RFC 9110 section 13): a change is made only if the resource is still as its caller read it. */

import { Refusal } from "../base/refusal.ts";
import { shortHashOf } from "../base/sha256.ts";

/** The headers `If-Match` and `If-None-Match`, as they were sent. */
export interface Conditions {
  readonly if_match?: string | undefined;
  readonly if_none_match?: string | undefined;
}

/**
 * Returns the entity tag of a record's body. It is the same on every peer, and does not change if the owner signs the
 * body again.
 */
export function etagOf(canonicalBody: string): string {
  return `"${shortHashOf(canonicalBody, 20)}"`;
}

/**
 * Throws Refusal if a condition does not hold.
 * @param etag `undefined` if the resource does not exist
 * @param what names the resource, such as "the service web"
 */
export function checkConditions({ if_match, if_none_match }: Conditions, etag: string | undefined, what: string): void {
  // Ignore quotes and `W/`: a shell removes the quotes, and a compressing proxy adds `W/`.
  const matches = (header: string) =>
    etag !== undefined &&
    header.split(",").some((tag) => ["*", etag.slice(1, -1)].includes(tag.trim().replace(/^W\/|"/g, "")));
  if (if_match !== undefined && !matches(if_match))
    throw new Refusal("PRECONDITION_FAILED", `${what} has changed since it was read, so this change was not made`);
  if (if_none_match !== undefined && matches(if_none_match))
    throw new Refusal("PRECONDITION_FAILED", `${what} exists already, so this change was not made`);
}
