import { numberFlag, refuse } from "@arctic/testkit/base/flags.ts";
import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";

export interface WanLine extends Line {
  /** The path's rate halves after a third of each download. */
  readonly halves: boolean;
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
  "40,0,100,5",
  "100,1,300,100",
  "5,0,1000,10",
];

/** The emulator holds 32,768 packets in each direction. */
const MOST_MEGABITS_UNDER_WAY = 350;

/** Reads `ROUND_TRIP_MS,LOSS_PERCENT,DOWN_MBIT[/UP_MBIT],QUEUE_MS[,fades=MS][,halves]`. */
export function parseLine(text: string): WanLine {
  const found = /^([^,]+),([^,]+),([^,/]+)(?:\/([^,]+))?,([^,]+)(?:,fades=([^,]+))?(,halves)?$/.exec(text);
  if (found === null)
    refuse(`--line: "${text}" is not ROUND_TRIP_MS,LOSS_PERCENT,MBIT[/UP_MBIT],QUEUE_MS[,fades=MS][,halves].`);
  const [, roundTrip = "", loss = "", down = "", up = down, queue = "", fade = "0", halves] = found;
  const line = {
    roundTripMs: numberFlag("line", roundTrip, 1),
    lossPercent: numberFlag("line", loss, 0),
    downMbit: numberFlag("line", down, 0.1),
    upMbit: numberFlag("line", up, 0.1),
    queueMs: numberFlag("line", queue, 1),
    fadeMs: numberFlag("line", fade, 0),
    halves: halves !== undefined,
  };
  if ((line.downMbit * (line.roundTripMs / 2 + line.queueMs)) / 1000 > MOST_MEGABITS_UNDER_WAY)
    refuse(`--line: "${text}" exceeds the emulator's buffer of ${MOST_MEGABITS_UNDER_WAY} Mbit. Shorten the queue.`);
  return line;
}

export function nameOf({ roundTripMs, lossPercent, downMbit, upMbit, queueMs, fadeMs, halves }: WanLine): string {
  const rate = `${downMbit.toLocaleString("en-US")}${upMbit === downMbit ? "" : `/${upMbit}`}`;
  const loss = lossPercent === 0 ? "" : `, ${lossPercent} % loss${fadeMs ? ` in bursts of ${fadeMs} ms` : ""}`;
  return `${rate}${halves ? ` → ${downMbit / 2}` : ""} Mbit/s, ${roundTripMs} ms${loss}, queue ${queueMs} ms`;
}

/** The mean rate during a download. */
export const meanMbitOf = ({ downMbit, halves }: WanLine): number => (halves ? (downMbit * 2) / 3 : downMbit);

/** In round trips. In a deeper queue, every BBR stream yields to CUBIC. */
const DEEPEST_FAIR_QUEUE = 3;

export const hasDeepQueue = ({ queueMs, roundTripMs }: WanLine): boolean => queueMs > DEEPEST_FAIR_QUEUE * roundTripMs;

/** With random loss or a queue shorter than one round trip, CUBIC does not fill the path even without competition. */
export const suitsNeighbour = ({ lossPercent, queueMs, roundTripMs }: WanLine): boolean =>
  lossPercent === 0 && queueMs >= roundTripMs;
