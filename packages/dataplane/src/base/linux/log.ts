import { choiceReader } from "@arctic/core/readers";
import pino from "pino";

export type Log = pino.Logger;

type Redaction = NonNullable<pino.LoggerOptions["redact"]>;

export interface LogOptions {
  readonly format: "json" | "text";
  readonly level: "debug" | "info" | "warn" | "error";
  /** Receives each line with its line break. Default: standard output. */
  readonly write?: (line: string) => void;
}

export const readLogFormat = choiceReader(["json", "text"]);
export const readLogLevel = choiceReader(["debug", "info", "warn", "error"], { warning: "warn" });

/** Creates the log of the agent or the data plane. Each line is an event with its name as the message. Never pass keys to it. */
export function createLog(options: LogOptions): Log {
  // The last line of defence: fields with these names hold secrets.
  return createPino(options, { paths: SECRET_NAMES.flatMap((name) => [name, `*.${name}`]), censor: "[hidden]" });
}

/**
 * Creates a log for events that have fixed fields and can occur thousands of times a second. It does not redact
 * secrets, and it writes the lines of one task together.
 */
export function createBatchedLog({ write = writeToStdout, ...options }: LogOptions): Log {
  let batch = "";
  const flush = (): void => {
    write(batch);
    batch = "";
  };
  const add = (line: string): void => {
    if (batch === "") queueMicrotask(flush);
    batch += line;
  };
  return createPino({ ...options, write: add }, []);
}

function createPino({ format, level, write = writeToStdout }: LogOptions, redact: Redaction): Log {
  const settings: pino.LoggerOptions = {
    level,
    base: null,
    messageKey: "event",
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label) => ({ level: label }) },
    redact,
  };
  return pino(settings, { write: (line) => write(format === "json" ? line : textLine(line)) });
}

const SECRET_NAMES = [
  "client_secret",
  "access_token",
  "authorization",
  "token",
  "secret",
  "secret_key",
  "private_key",
  "preshared_keys",
];

const writeToStdout = (line: string): void => {
  process.stdout.write(line);
};

/**
 * Formats a line as text: `2026-03-01T12:00:00.000Z INFO  plan_applied services=2 reason="a b"`. A string is quoted
 * unless it is a single word.
 */
function textLine(json: string): string {
  const { time, level, event, ...rest } = JSON.parse(json) as Record<string, unknown>;
  const fields = Object.entries(rest).map(
    ([key, value]) =>
      `${key}=${typeof value === "string" && /^[^\s"\p{C}]+$/u.test(value) ? value : JSON.stringify(value)}`,
  );
  return `${[time, String(level).toUpperCase().padEnd(5), event, ...fields].join(" ")}\n`;
}

/** Logs a command that changed the kernel, or its error. */
export function logCommand(log: Log, kind: string, text: string, error: string | undefined): void {
  if (error === undefined) log.debug({ kind, text }, "kernel_changed");
  else log.warn({ kind, text, error }, "kernel_refused");
}

/** Remembers the last failure of an operation that is retried, so that the log has a lasting failure only once. */
export class LastFailure {
  #facts: string | undefined;

  /** Records a failure. Returns false if it repeats the previous failure, without a success in between. */
  isNew(...facts: readonly string[]): boolean {
    const before = this.#facts;
    this.#facts = JSON.stringify(facts);
    return this.#facts !== before;
  }

  /** Records a success. */
  clear(): void {
    this.#facts = undefined;
  }
}

const KEPT_CHARS = 64 * 1024;

/** Keeps the last lines of a log in memory, for reports about this process. */
export class RecentLines {
  #lines: string[] = [];
  #length = 0;

  add(line: string): void {
    this.#lines.push(line);
    this.#length += line.length;
    // Trim in batches, which is cheaper than dropping a line for each new line.
    if (this.#length < 2 * KEPT_CHARS) return;
    while (this.#length > KEPT_CHARS) this.#length -= this.#lines.shift()?.length ?? this.#length;
  }

  /** The last lines, at most 64 Ki characters. */
  get text(): string {
    return this.#lines.join("").slice(-KEPT_CHARS);
  }
}
