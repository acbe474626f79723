import { fileURLToPath } from "node:url";
import type { VaryingRate } from "../../../examples/quickstart/emulator/varying-rate.ts";
import type { World } from "./world.ts";

/** A site's uplink. Down is the direction toward the site. */
export interface Line {
  readonly roundTripMs: number;
  /** In each direction. */
  readonly lossPercent: number;
  readonly downMbit: number;
  readonly upMbit: number;
  /** The queue holds the bytes that the rate sends in this time. */
  readonly queueMs: number;
  /** The mean length of loss bursts. If absent or 0, losses are random. */
  readonly fadeMs?: number;
  /** Each direction adds up to this delay, without a queue. */
  readonly jitterMs?: number;
  /** The share of the packets that later packets overtake. */
  readonly reorderPercent?: number;
  /** If absent, the uplink has a constant rate and a queue. */
  readonly bottleneck?: LineBottleneck;
}

export type LineBottleneck =
  /** A token bucket replaces the queue. */
  | { readonly kind: "policer" }
  /** The rate varies, and the uplink's configured rates are the means. */
  | ({ readonly kind: "varying" } & VaryingRate)
  /** Files in Mahimahi's format give the rates. The uplink's rates only size its queues. */
  | { readonly kind: "trace"; readonly upFile: string; readonly downFile: string };

/** The directions in which an uplink drops every packet while its interfaces stay up. */
export type Cut = "up" | "down" | "both";

export interface EmulatedLine {
  /** Applies `changes` to the uplink's initial properties. Earlier changes are discarded. */
  change(changes: Partial<Omit<Line, "bottleneck" | "jitterMs" | "reorderPercent">> & { readonly cut?: Cut }): void;
  /** Restarts a trace or a varying rate, so that each trial sees the same rates. */
  rewind(): void;
}

/** An interface at one end of an emulated uplink. */
export interface LineEnd {
  readonly namespace: string;
  readonly link: string;
  readonly cidr: string;
}

const EMULATOR = fileURLToPath(new URL("../../../examples/quickstart/programs/distance.ts", import.meta.url));

/**
 * Creates one interface at the site and one at the far end, and connects them through an emulator process in `middle`.
 * That host must be used for nothing else.
 */
export async function emulateLine<H extends string>(
  world: World<H>,
  middle: H,
  ends: { readonly site: LineEnd; readonly far: LineEnd },
  line: Line,
): Promise<EmulatedLine> {
  for (const [side, { namespace, link, cidr }] of Object.entries(ends)) {
    const ip = (words: string) => world.inside(middle, "ip", ...words.split(" "));
    await ip(`link add ${side} type veth peer name ${link} netns ${namespace}`);
    await ip(`-n ${namespace} addr add ${cidr} dev ${link}`);
    await ip(`-n ${namespace} link set ${link} up`);
  }
  // Use real-time priority, because scheduling delays would make the uplink worse than specified.
  const argv = ["chrt", "--rr", "10", process.execPath, EMULATOR, "site", "far", ...settingsOf(line)];
  const disorder = ["--jitter", String(line.jitterMs ?? 0), "--reorder", String(line.reorderPercent ?? 0)];
  const emulator = world.start(middle, ...argv, ...disorder, ...flagsOf(line.bottleneck));
  await emulator.waitFor(/^ready$/m);
  return {
    change: ({ cut, ...changes }) =>
      emulator.process.stdin?.write(`${settingsOf({ ...line, ...changes }, cut).join(" ")}\n`),
    rewind: () => emulator.process.stdin?.write("rewind\n"),
  };
}

function flagsOf(bottleneck: LineBottleneck | undefined): string[] {
  switch (bottleneck?.kind) {
    case undefined:
      return [];
    case "policer":
      return ["--policer"];
    case "varying":
      return ["--varying", String(bottleneck.seed), ...(bottleneck.hasOutages ? ["--outages"] : [])];
    case "trace":
      return ["--trace", bottleneck.upFile, "--trace", bottleneck.downFile];
  }
}

function settingsOf({ roundTripMs, lossPercent, downMbit, upMbit, queueMs, fadeMs = 0 }: Line, cut?: Cut): string[] {
  const direction = (name: Cut, mbit: number) =>
    [roundTripMs / 2, cut === name || cut === "both" ? 100 : lossPercent, mbit, queueMs, fadeMs].map(String);
  return [...direction("up", upMbit), ...direction("down", downMbit)];
}
