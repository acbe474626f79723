import { readFileSync } from "node:fs";

export interface InterfaceCounters {
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly packetsIn: number;
  readonly packetsOut: number;
}

/**
 * The counters of the interfaces in this thread's network namespace. A hub has hundreds of interfaces, so each line of
 * the file is parsed on demand.
 */
export class InterfaceReading {
  /** After two lines of headings, each line has a name, a colon, eight counters for receiving and eight for sending. */
  readonly #lines = readFileSync("/proc/thread-self/net/dev", "utf8").trim().split("\n").slice(2);
  readonly #lineByName = new Map(this.#lines.map((line) => [line.slice(0, line.indexOf(":")).trimStart(), line]));

  get size(): number {
    return this.#lines.length;
  }

  get(name: string): InterfaceCounters | undefined {
    const fields = this.#lineByName
      .get(name)
      ?.trim()
      .split(/[:\s]+/);
    const at = (column: number): number => Number(fields?.[column] ?? 0);
    return fields && { bytesIn: at(1), packetsIn: at(2), bytesOut: at(9), packetsOut: at(10) };
  }
}
