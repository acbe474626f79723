import type { Reader } from "@arctic/core/readers";

/** The exit codes. `compose diff` also uses 2 for "different". */
export const EXIT = {
  ok: 0,
  general: 1,
  usage: 2,
  configuration: 3,
  connection: 4,
  authentication: 5,
  partial: 6,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** An error with its cause and the next step. It must not contain secrets. */
export class Failure extends Error {
  readonly exitCode: ExitCode;
  /** In upper snake case, like the codes of the API. */
  readonly code: string;
  /** The original message. oclif rewrites `message` if a flag's parser throws. */
  readonly text: string;
  readonly next: string | undefined;
  readonly details: unknown;

  constructor(
    exitCode: ExitCode,
    code: string,
    message: string,
    more: { next?: string | undefined; details?: unknown } = {},
  ) {
    super(message);
    this.name = "Failure";
    this.exitCode = exitCode;
    this.code = code;
    this.text = message;
    this.next = more.next;
    this.details = more.details;
  }
}

export function usageFailure(message: string, next?: string): Failure {
  return new Failure(EXIT.usage, "USAGE", message, { next });
}

/** Reads the value of a flag or an argument. Throws a usage failure that begins with `name`. */
export function valueFrom<T>(name: string, text: string, reader: Reader<T>): T {
  const read = reader(text);
  if (read.ok) return read.value;
  throw usageFailure(`${text === "" ? name : `${name} ${text}`} ${read.problem}.`);
}

export function configFailure(message: string, next?: string): Failure {
  return new Failure(EXIT.configuration, "CONFIGURATION", message, { next });
}
