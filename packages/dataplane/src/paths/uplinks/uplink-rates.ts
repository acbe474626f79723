import { UPLINK_RATES_TIMING } from "../../base/timing/uplinks.ts";
import { type InterfaceCounters, InterfaceReading } from "../activity/interface-counters.ts";

/** Reads the kernel's byte counters of the uplinks, and derives their rates. */

type Traffic = Pick<InterfaceCounters, "bytesIn" | "bytesOut">;

interface Sample {
  readonly at: number;
  readonly byLink: InterfaceReading;
}

const NONE: Traffic = { bytesIn: 0, bytesOut: 0 };

export class UplinkRates {
  #samples: readonly Sample[] = [];

  sample(now: number): void {
    this.#samples = [
      ...this.#samples.filter(({ at }) => now - at <= UPLINK_RATES_TIMING.rateWindowMs),
      { at: now, byLink: new InterfaceReading() },
    ];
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
