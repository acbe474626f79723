import type { Rejection, RejectionCode } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";

/** The kind of failure that an error reports. `RejectionCode` contributes core's codes. */
export type HostErrorCode =
  | RejectionCode
  /** A value does not match its schema, or its id is not allowed. */
  | "value_refused"
  | "invite_invalid"
  /** A join failed. The error's `reason` says why. */
  | "not_admitted"
  /** A node without a store has closed, and no other member is known to have its last writes. */
  | "not_delivered"
  | "store_in_use"
  | "store_failed"
  | "closed"
  | "option_invalid";

/** Why a join failed. */
export type JoinFailure =
  /** No member answered, or the connection broke. The join can be retried with the same invite and store. */
  | "unreachable"
  /** Another node has already joined with the invite, or as many nodes as it allows. */
  | "used"
  | "expired"
  /** The two nodes' clocks differ too much for an ephemeral node. */
  | "clock"
  /** The invite, or the member that created it, was removed. */
  | "withdrawn"
  /** The members have forgotten the invite, or give no reason. */
  | "refused";

/**
 * An error whose message says what went wrong and what to do next. Nothing was changed, unless the message says so.
 * @example
 * ```ts
 * await node.services.put("web", service).catch((error: HostError) => console.log(error.code));
 * ```
 */
export class HostError extends Error {
  override readonly name: string = "HostError";
  readonly code: HostErrorCode;
  /** Present if the code is `not_admitted`. */
  declare readonly reason?: JoinFailure;

  constructor(code: HostErrorCode, message: string, reason?: JoinFailure) {
    super(message);
    this.code = code;
    if (reason !== undefined) this.reason = reason;
  }
}

/** The terms that a library uses in its messages. */
export interface Terms {
  /** The name of the package. */
  readonly library: string;
  /** One running node: "node" or "device". */
  readonly device: string;
  /** All nodes together: "cluster" or "team". */
  readonly team: string;
  /** What to do so that a device without its store joins its cluster again. Default: restore a backup. */
  readonly replacement?: string;
}

export function errorFrom({ code, message }: Rejection): HostError {
  return new HostError(code, message);
}

/** The error of a device that was removed. */
export function removedError({ device, team }: Terms, reason = ""): HostError {
  const why = reason === "" ? "" : ` (${reason})`;
  return new HostError(
    "peer_revoked",
    `this ${device} was removed from the ${team}${why}: an admin can invite it again`,
  );
}

/** The error for a store that cannot be used as it is. */
export function damagedError(store: string, reason: string): HostError {
  return new HostError(
    "store_failed",
    `${store} is damaged or incomplete (${reason}), and was left as it is. Restore a backup, or move it away and join with a new invite`,
  );
}

/** The error for a change that did not reach the store. */
export function unsavedError(store: string, cause: unknown): HostError {
  return new HostError("store_failed", `nothing could be saved in ${store}: ${messageOf(cause)}`);
}

/** Puts the subject in front of a HostError's message. Returns any other error unchanged. */
export function withSubject(error: unknown, subject: string): unknown {
  return error instanceof HostError ? new HostError(error.code, `${subject}: ${error.message}`) : error;
}
