import { HostError, type HostErrorCode } from "@arctic/host/internal";

/** The kind of failure that a `TeamError` reports. */
export type TeamErrorCode = HostErrorCode;

/**
 * An error whose message says what went wrong and what to do next. Nothing was changed, unless the message says so.
 * @example
 * ```ts
 * await team.todos.put("milk", todo).catch((error: TeamError) => console.log(error.code));
 * ```
 */
export class TeamError extends HostError {
  override readonly name = "TeamError";
}

/**
 * Converts a HostError to a TeamError. Returns other errors unchanged.
 * @param subject what the error is about, as a prefix for its message
 */
export function asTeamError(error: unknown, subject?: string): unknown {
  if (!(error instanceof HostError)) return error;
  const message = subject === undefined ? error.message : `${subject}: ${error.message}`;
  return new TeamError(error.code, message, error.reason);
}

/** Wraps a function of the host, so that it throws or rejects with TeamError. */
export function withTeamErrors<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
): (...args: Args) => Result {
  const rethrow = (error: unknown): never => {
    throw asTeamError(error);
  };
  return (...args) => {
    try {
      const result = call(...args);
      return result instanceof Promise ? (result.catch(rethrow) as Result) : result;
    } catch (error) {
      return rethrow(error);
    }
  };
}
