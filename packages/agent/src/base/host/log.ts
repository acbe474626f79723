import { hideSecrets } from "@arctic/client/portable";
import { createLog as createLines } from "@arctic/dataplane";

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

/** Creates a log like the data plane's, which also hides the secrets that only an agent handles. */
export function createLog(options: LogOptions): AdjustableLog {
  const logger = createLines({ ...options, write: (line) => options.write(hideSecrets(line)) });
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
