import { object, optional, text } from "../encoding/shape.ts";
import { instant } from "../identity/fields.ts";
import { isId } from "../identity/id.ts";
import { decisionKind } from "./define.ts";

export const revocationShape = object({
  reason: text(0, 1024),
  revoked_at: instant,
  /** For a client: its decisions up to this instant still count. Defaults to `revoked_at`. */
  decisions_until: optional(instant),
});

/**
 * The peer or client that a revocation ends. A client's id may have a suffix, so that one key can revoke it again from
 * an earlier instant.
 */
export function subjectOf(revocationId: string): string {
  return /^(cli_.+):[0-9]{1,16}$/.exec(revocationId)?.[1] ?? revocationId;
}

/** An operator's decision to end a peer or a client. */
export const revocationKind = decisionKind({
  name: "revocation",
  checkId: (id) => (isId("peer", id) || isId("cli", subjectOf(id)) ? undefined : "neither a peer_ nor a cli_ id"),
  shape: revocationShape,
});
