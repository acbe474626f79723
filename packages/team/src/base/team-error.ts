import type { Rejection, RejectionCode } from "@arctic/core";

/** The reason of a `TeamError`. The other codes are core's. */
export type TeamErrorCode =
  | RejectionCode
  /** A value does not fit the schema of its collection. */
  | "value_refused"
  | "invite_invalid"
  /** Nobody answered, or the invite was used before. */
  | "not_admitted"
  | "store_in_use"
  | "store_failed"
  | "closed"
  | "option_invalid";

/** What went wrong, and what to do next. Nothing was changed, unless the message says so. */
export class TeamError extends Error {
  override readonly name = "TeamError";
  readonly code: TeamErrorCode;

  constructor(code: TeamErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

export function errorFrom({ code, message }: Rejection): TeamError {
  return new TeamError(code, message);
}

/** The error of a device that was removed. */
export function removedError(reason = ""): TeamError {
  const why = reason === "" ? "" : ` (${reason})`;
  return new TeamError("peer_revoked", `this device was removed from the team${why}: an admin can invite it again`);
}

/** The error for a store that cannot be used as it is. */
export function damagedError(store: string, reason: string): TeamError {
  return new TeamError(
    "store_failed",
    `${store} is damaged or incomplete (${reason}), and was left as it is. Restore a backup, or move it away and join by a new invite`,
  );
}

/** The error for a change that did not reach the store. */
export function unsavedError(store: string, cause: unknown): TeamError {
  return new TeamError("store_failed", `nothing could be saved in ${store}: ${reasonOf(cause)}`);
}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message || error.name : String(error);
}
