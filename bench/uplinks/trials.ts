import { setTimeout as sleep } from "node:timers/promises";
import type { Cut, Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { countPackets } from "@arctic/testkit/hosts/packet-counter.ts";
import type { TwoUplinks } from "@arctic/testkit/hosts/two-uplinks.ts";
import { qualityOf } from "../../examples/quickstart/lines/call.ts";
import { call, type Download, download, longestPauseMs, mbitOf } from "../dataplane/traffic.ts";
import { limited, type Row, row } from "../support/report.ts";
import { downloadByFirstLine, downloadByMptcp, prepareRivals } from "./rivals.ts";

/** The scenarios for a site with two uplinks. Each trial gets its own hosts. */
export interface Trial {
  readonly lines: readonly [Line, Line];
  /** The value of `--uplinks`, if it differs from a plain list of both uplinks. */
  readonly setting?: string;
  /** The trial has no download, so it can run concurrently with other trials. */
  readonly isLight?: boolean;
  measure(site: TwoUplinks, sizes: Sizes): Promise<Row[]>;
}

export interface Sizes {
  /** The duration of each download and call. */
  readonly seconds: number;
  readonly idleSeconds: number;
}

const SERVER = "10.71.3.2";
/** Rates are measured from this second of a download on, when the download uses both uplinks. */
export const WARM_S = 3;
/** Lets the rest of a download drain, and lets Arctic measure uplinks that it has just discovered. */
const SETTLE_MS = 2_000;
const MONTH_S = 30 * 24 * 3600;

const line = (mbit: number, roundTripMs: number, lossPercent = 0): Line => ({
  roundTripMs,
  lossPercent,
  queueMs: 50,
  downMbit: mbit,
  upMbit: mbit,
});
const FIBRE = line(50, 20);
const MOBILE = line(30, 60);

export const TRIALS = {
  equal: addsUp([FIBRE, FIBRE]),
  unequal: addsUp([FIBRE, MOBILE]),
  "very-unequal": neverSlower([line(100, 10), line(5, 600, 2)]),
  dies: dies("both", "the first uplink fails"),
  "dies-down": dies("down", "only its inbound direction fails"),
  "dies-up": dies("up", "only its outbound direction fails"),
  lossy: { lines: [FIBRE, MOBILE], isLight: true, measure: leavesLossyLine },
  backup: { lines: [FIBRE, MOBILE], isLight: true, setting: "wan0,wan1:backup", measure: idleBackup },
} satisfies Record<string, Trial>;

function addsUp(lines: Trial["lines"]): Trial {
  return {
    lines,
    measure: async (site, { seconds }) => {
      const { arctic, mptcp } = await ratesOf(site, seconds);
      return [
        row(downloadOver(lines), "Mbit/s", arctic, "MPTCP", mptcp, { atLeast: 0.95 }),
        row("the same", "Mbit/s", arctic, "sum of the uplinks", lines[0].downMbit + lines[1].downMbit, {
          atLeast: 0.85,
        }),
      ];
    },
  };
}

function neverSlower(lines: Trial["lines"]): Trial {
  return {
    lines,
    measure: async (site, { seconds }) => {
      const { arctic, mptcp } = await ratesOf(site, seconds);
      await sleep(SETTLE_MS);
      const alone = mbitOf(await downloadByFirstLine(site.pair.world, seconds), WARM_S);
      return [
        row(downloadOver(lines), "Mbit/s", arctic, "MPTCP", mptcp, { atLeast: 0.95 }),
        row("the same", "Mbit/s", arctic, "BBR on the good uplink", alone, { atLeast: 0.95 }),
      ];
    },
  };
}

function downloadOver(lines: Trial["lines"]): string {
  const names = lines.map(
    ({ downMbit, roundTripMs, lossPercent }) =>
      `${downMbit} Mbit/s at ${roundTripMs} ms${lossPercent === 0 ? "" : ` with ${lossPercent} % loss`}`,
  );
  return `one download, ${names.join(" and ")}`;
}

async function ratesOf({ pair: { world } }: TwoUplinks, seconds: number): Promise<{ arctic: number; mptcp: number }> {
  await sleep(SETTLE_MS);
  const arctic = mbitOf(await download(world, "client", SERVER, seconds), WARM_S);
  await Promise.all([prepareRivals(world), sleep(SETTLE_MS)]);
  return { arctic, mptcp: mbitOf(await downloadByMptcp(world, seconds), WARM_S) };
}

function dies(cut: Cut, name: string): Trial {
  return {
    lines: [FIBRE, MOBILE],
    measure: async ({ pair: { world }, lines: [first] }, { seconds }) => {
      const pauseMs = async (downloaded: Promise<Download>): Promise<number> => {
        const death = sleep((WARM_S + 1) * 1000).then(() => first.change({ cut }));
        const [bytes] = await Promise.all([downloaded, death]);
        // The client may have started late, so measure pauses from well before the uplink fails.
        return longestPauseMs(bytes, 1);
      };
      await sleep(SETTLE_MS);
      const [arctic, heard] = await Promise.all([
        pauseMs(download(world, "client", SERVER, seconds)),
        call(world, "client", SERVER, seconds),
      ]);
      first.change({});
      await Promise.all([prepareRivals(world), sleep(SETTLE_MS)]);
      const mptcp = await pauseMs(downloadByMptcp(world, seconds));
      return [
        row(`${name}: a download's pause`, "ms", arctic, "MPTCP", mptcp, { atMost: 1, limit: 7 }),
        limited("the same: a call's gap", "ms", qualityOf(heard).longestGapMs, 500),
      ];
    },
  };
}

/**
 * A packet's round trip shows which uplink it used. The call has moved once no more packets are lost or use the fast
 * uplink.
 */
async function leavesLossyLine({ pair, lines: [first] }: TwoUplinks, { seconds }: Sizes): Promise<Row[]> {
  await sleep(SETTLE_MS);
  const turned = sleep(WARM_S * 1000).then(() => {
    first.change({ lossPercent: 10 });
    return Date.now();
  });
  const [{ packets }, turnedAt] = await Promise.all([call(pair.world, "client", SERVER, seconds), turned]);
  const { medianMs } = qualityOf({ packets: packets.filter(({ sent_at }) => sent_at < turnedAt) });
  if (!(medianMs < MOBILE.roundTripMs))
    throw new Error(`the call did not use the fast uplink: its round trip was ${medianMs} ms`);
  const last = packets.findLast(({ round_trip_ms = 0 }) => round_trip_ms < MOBILE.roundTripMs);
  const leftMs = Math.max(0, (last?.sent_at ?? turnedAt) - turnedAt);
  return [limited("an uplink starts to lose 10 %: time until a call has moved off it", "ms", leftMs, 3_000)];
}

/** Counts IP packets in both directions, as a provider does. The first handshakes do not count. */
async function idleBackup({ pair }: TwoUplinks, { idleSeconds }: Sizes): Promise<Row[]> {
  await sleep(5 * SETTLE_MS);
  const counted = await countPackets(pair.world, "a", ["iifname wan1 ip version 4", "oifname wan1 ip version 4"]);
  await sleep(idleSeconds * 1000);
  const megabytes = ((await counted()).bytes / 1e6) * (MONTH_S / idleSeconds);
  return [
    limited(`monthly traffic of an idle backup with one peer, scaled from ${idleSeconds} s`, "MB", megabytes, 50),
  ];
}
