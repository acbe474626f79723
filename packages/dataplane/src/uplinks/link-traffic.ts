import { readFileSync } from "node:fs";
import type { Within } from "../linux/namespace.ts";
import { VXLAN_PREFIX } from "../planning/names.ts";
import { VETH } from "../planning/veth.ts";

/** Reads the kernel's byte counters of the uplinks, and tells whether the host carries traffic. */

export interface Traffic {
  readonly bytesIn: number;
  readonly bytesOut: number;
}

export interface LinkCounters extends Traffic {
  readonly packetsIn: number;
  readonly packetsOut: number;
}

interface Sample {
  readonly at: number;
  readonly byLink: LinkReading;
}

const RATE_WINDOW_MS = 2_000;
const BUSY_FOR_MS = 10_000;
/** An uplink above this rate counts as busy. The fast probes cost a twentieth of this rate. */
const BUSY_BPS = 1_000_000;
const NONE: Traffic = { bytesIn: 0, bytesOut: 0 };

export class LinkTraffic {
  readonly #uplinks: readonly string[];
  readonly #within: Within;
  #samples: readonly Sample[] = [];
  #tunnelBytes: number | undefined;
  #busyAt = Number.NEGATIVE_INFINITY;

  /** @param within enters the namespace of the tunnel's interface. */
  constructor(uplinks: readonly string[], within: Within) {
    this.#uplinks = uplinks;
    this.#within = within;
  }

  /** Whether services have recently sent anything through the tunnel, or an uplink has been loaded. */
  isBusy(now: number): boolean {
    return now - this.#busyAt < BUSY_FOR_MS;
  }

  sample(now: number): void {
    this.#samples = [
      ...this.#samples.filter(({ at }) => now - at <= RATE_WINDOW_MS),
      { at: now, byLink: new LinkReading() },
    ];
    const inner = this.#within(() => new LinkReading());
    const tunnelBytes = inner.names
      .filter((name) => name.startsWith(VXLAN_PREFIX) && name !== VETH.host.name && name !== VETH.inner.name)
      .map((name) => inner.get(name) ?? NONE)
      .reduce((sum, { bytesIn, bytesOut }) => sum + bytesIn + bytesOut, 0);
    const isLoaded = this.#uplinks.some((name) => Math.max(...this.bitsPerSecond(name)) > BUSY_BPS);
    if (isLoaded || tunnelBytes > (this.#tunnelBytes ?? tunnelBytes)) this.#busyAt = now;
    this.#tunnelBytes = tunnelBytes;
  }

  totalOf(name: string): Traffic {
    return this.#samples.at(-1)?.byLink.get(name) ?? NONE;
  }

  bitsPerSecond(name: string): readonly [inward: number, outward: number] {
    const first = this.#samples[0];
    const last = this.#samples.at(-1);
    if (first === undefined || last === undefined || first.at === last.at) return [0, 0];
    const after = last.byLink.get(name) ?? NONE;
    const before = first.byLink.get(name) ?? after;
    const rate = (key: keyof Traffic) =>
      Math.round((Math.max(0, after[key] - before[key]) * 8_000) / (last.at - first.at));
    return [rate("bytesIn"), rate("bytesOut")];
  }
}

/**
 * The counters of the interfaces in this thread's network namespace. A hub has hundreds of interfaces, so each line of
 * the file is parsed on demand.
 */
export class LinkReading {
  /** After two lines of headings, each line has a name, a colon, eight counters for receiving and eight for sending. */
  readonly #lines = readFileSync("/proc/thread-self/net/dev", "utf8").trim().split("\n").slice(2);
  readonly #lineByName = new Map(this.#lines.map((line) => [line.slice(0, line.indexOf(":")).trimStart(), line]));

  get names(): string[] {
    return [...this.#lineByName.keys()];
  }

  get size(): number {
    return this.#lines.length;
  }

  get(name: string): LinkCounters | undefined {
    const fields = this.#lineByName
      .get(name)
      ?.trim()
      .split(/[:\s]+/);
    const at = (column: number): number => Number(fields?.[column] ?? 0);
    return fields && { bytesIn: at(1), packetsIn: at(2), bytesOut: at(9), packetsOut: at(10) };
  }
}
