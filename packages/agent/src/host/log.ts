import { pino } from "pino";
import { hideSecrets } from "./hide-secrets.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";

/** Writes one line for each event. `event` is its name. Fields are snake_case and never contain a secret. */
export interface Log {
  debug(event: string, fields?: Readonly<Record<string, unknown>>): void;
  info(event: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(event: string, fields?: Readonly<Record<string, unknown>>): void;
  error(event: string, fields?: Readonly<Record<string, unknown>>): void;
}

export interface LogOptions {
  readonly format: "json" | "text";
  readonly level: LogLevel;
  /** Writes a line, which includes its newline. */
  readonly write: (line: string) => void;
}

/** A log whose level can change. */
export interface AdjustableLog extends Log {
  setLevel(level: LogLevel): void;
}

export function createLog(options: LogOptions): AdjustableLog {
  const write = (line: string) => {
    const safe = hideSecrets(line);
    options.write(options.format === "json" ? safe : textFromLine(safe));
  };
  const logger = pino(
    {
      level: options.level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      // The last line of defence: fields with these names hold secrets.
      redact: { paths: SECRET_PATHS, censor: "[hidden]" },
    },
    { write },
  );
  return {
    debug: (event, fields) => logger.debug({ event, ...fields }),
    info: (event, fields) => logger.info({ event, ...fields }),
    warn: (event, fields) => logger.warn({ event, ...fields }),
    error: (event, fields) => logger.error({ event, ...fields }),
    setLevel: (level) => {
      logger.level = level;
    },
  };
}

const SECRET_NAMES = ["client_secret", "access_token", "authorization", "token", "secret", "secret_key", "private_key"];
const SECRET_PATHS = SECRET_NAMES.flatMap((name) => [name, `*.${name}`]);

/** Formats a line as `time LEVEL event key=value …`, for a terminal. */
function textFromLine(line: string): string {
  const { level, time, event, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const rest = Object.entries(fields).map(
    ([key, value]) => `${key}=${typeof value === "string" ? value : JSON.stringify(value)}`,
  );
  return `${[time, String(level).toUpperCase().padEnd(5), event, ...rest].join(" ").replace(/[\r\n]+/g, " ")}\n`;
}

/** The text of a caught value, for a log line or another error. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
