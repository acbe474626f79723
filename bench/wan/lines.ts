import { numberFlag, refuse } from "@arctic/testkit/base/flags.ts";
import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";

export interface WanLine extends Line {
  /** The path's rate halves after a third of each download. */
  readonly halves: boolean;
  /** During each download, the round trip is up to this much longer, without any queue. */
  readonly jitterMs: number;
}

/** The paths, in the format of `--line`. */
export const DEFAULT_LINES = [
  "100,0,1,300",
  "60,0,2,500",
  "30,0,10,250",
  "30,0,16/1,60",
  "40,0,40,80,halves",
  "20,0,50,50",
  "600,0.5,50,300",
  "600,0.5,50,300,jitter=30",
  "40,0,100,5",
  "100,1,300,100",
  "5,0,1000,10",
];

/** The emulator holds 32,768 packets in each direction. */
const MOST_MEGABITS_UNDER_WAY = 350;

const FORMAT = "ROUND_TRIP_MS,LOSS_PERCENT,MBIT[/UP_MBIT],QUEUE_MS[,fades=MS][,jitter=MS][,halves]";

/** Reads a path in {@link FORMAT}. */
export function parseLine(text: string): WanLine {
  const found =
    /^([^,]+),([^,]+),([^,/]+)(?:\/([^,]+))?,([^,]+)(?:,fades=([^,]+))?(?:,jitter=([^,]+))?(,halves)?$/.exec(text);
  if (found === null) refuse(`--line: "${text}" is not ${FORMAT}.`);
  const [, roundTrip = "", loss = "", down = "", up = down, queue = "", fade = "0", jitter = "0", halves] = found;
  const line = {
    roundTripMs: numberFlag("line", roundTrip, 1),
    lossPercent: numberFlag("line", loss, 0),
    downMbit: numberFlag("line", down, 0.1),
    upMbit: numberFlag("line", up, 0.1),
    queueMs: numberFlag("line", queue, 1),
    fadeMs: numberFlag("line", fade, 0),
    jitterMs: numberFlag("line", jitter, 0),
    halves: halves !== undefined,
  };
  if ((line.downMbit * ((line.roundTripMs + line.jitterMs) / 2 + line.queueMs)) / 1000 > MOST_MEGABITS_UNDER_WAY)
    refuse(`--line: "${text}" exceeds the emulator's buffer of ${MOST_MEGABITS_UNDER_WAY} Mbit. Shorten the queue.`);
  return line;
}

/** Like {@link parseLine}, for a benchmark that does not change its paths during a trial. */
export function parseConstantLine(text: string): WanLine {
  const line = parseLine(text);
  if (line.halves || line.jitterMs > 0) refuse('--line: this benchmark does not support "halves" or "jitter".');
  return line;
}

export function nameOf(line: WanLine): string {
  const { roundTripMs, jitterMs, lossPercent, downMbit, upMbit, queueMs, fadeMs, halves } = line;
  const delay = jitterMs > 0 ? `${roundTripMs} to ${roundTripMs + jitterMs}` : roundTripMs;
  const rate = `${downMbit.toLocaleString("en-US")}${upMbit === downMbit ? "" : `/${upMbit}`}`;
  const loss = lossPercent === 0 ? "" : `, ${lossPercent} % loss${fadeMs ? ` in bursts of ${fadeMs} ms` : ""}`;
  return `${rate}${halves ? ` → ${downMbit / 2}` : ""} Mbit/s, ${delay} ms${loss}, queue ${queueMs} ms`;
}

/** The mean rate during a download. */
export const meanMbitOf = ({ downMbit, halves }: WanLine): number => (halves ? (downMbit * 2) / 3 : downMbit);

/** In round trips. In a deeper queue, every BBR stream yields to CUBIC. */
const DEEPEST_FAIR_QUEUE = 3;

export const hasDeepQueue = ({ queueMs, roundTripMs }: WanLine): boolean => queueMs > DEEPEST_FAIR_QUEUE * roundTripMs;

/** With random loss or a queue shorter than one round trip, CUBIC does not fill the path even without competition. */
export const suitsNeighbour = ({ lossPercent, queueMs, roundTripMs }: WanLine): boolean =>
  lossPercent === 0 && queueMs >= roundTripMs;
