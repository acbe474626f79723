import type { ProblemCode } from "../schema/common/problem.ts";

/** The codes of the API, and `REPLY_MALFORMED` for a reply that the client cannot use. A newer agent may send other codes. */
export type ErrorCode = ProblemCode | "REPLY_MALFORMED";

/**
 * The agent refused the request.
 *
 * @example
 * ```ts
 * try {
 *   await client.deleteRule("ssh");
 * } catch (error) {
 *   if (!(error instanceof ApiError && error.code === "NOT_FOUND")) throw error;
 * }
 * ```
 */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;
  readonly code: ErrorCode;
  readonly details: unknown;
  readonly endpoint: string;

  constructor(endpoint: string, status: number, code: string, message: string, details?: unknown) {
    super(message);
    this.endpoint = endpoint;
    this.status = status;
    this.code = code as ErrorCode;
    this.details = details;
  }
}

/**
 * No answer arrived. `wasSent`: the agent may have received the request and acted on it.
 * @example
 * ```ts
 * if (error instanceof ConnectionError && !error.wasSent) await retry();
 * ```
 */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly endpoint: string;
  readonly wasSent: boolean;
  /** The message without the endpoint. */
  readonly reason: string;
  /** The system's code for the failure, such as `ECONNREFUSED`, if there is one. */
  readonly errno?: string | undefined;

  constructor(endpoint: string, message: string, wasSent: boolean, errno?: string) {
    super(`${endpoint}: ${message}`);
    this.reason = message;
    this.errno = errno;
    this.endpoint = endpoint;
    this.wasSent = wasSent;
  }
}

/** The server does not have a pinned certificate. Nothing of the request was sent. */
export class TlsMismatchError extends Error {
  override readonly name = "TlsMismatchError";
  readonly endpoint: string;
  /** SHA-256 of the server's certificate, lower-case hex. */
  readonly fingerprint: string;

  constructor(endpoint: string, fingerprint: string) {
    super(`${endpoint} presented a certificate that is not pinned (SHA-256 ${fingerprint}); nothing was sent`);
    this.endpoint = endpoint;
    this.fingerprint = fingerprint;
  }
}

/** Returns a human-readable description of a connection error. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = (error as NodeJS.ErrnoException).code;
  if (code === "ECONNREFUSED") return "nothing listens there (connection refused)";
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") return "the host name does not resolve";
  if (code === "ECONNRESET") return "the connection was reset";
  return error.message;
}
