import * as LIMITS from "../../../packages/core/src/base/limits.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../packages/core/src/base/time.ts";

/** The table of timings in docs/internals/protocol.md, generated from core's limits. */
export function timingRows(): readonly (readonly [what: string, value: string])[] {
  return [
    ["new records are pushed to", `${LIMITS.pushLinks} links, at most every ${time(LIMITS.pushEveryMs)}`],
    ["they are offered to the others", `within ${time(LIMITS.offerAfterMs)}`],
    ["a heartbeat is sent", "every 60 s"],
    [
      "own records are offered",
      `after every ${LIMITS.ownRecordsOfferedEvery}th heartbeat: ${LIMITS.ownRecordsOfferedFirst.toLocaleString("en-US")} at first, then ${LIMITS.ownRecordsOfferedAgain} in turn`,
    ],
    [
      "a ping is sent",
      `up to ${LIMITS.pingTries} times, ${time(LIMITS.pingTimeoutMs)} or 4 times the last answer time apart`,
    ],
    ["a connectivity record is passed on to", `${LIMITS.reportLinks} links`],
    [
      "connectivity records are passed on",
      `${LIMITS.reportBurst} at once, then one every ${time(LIMITS.reportEveryMs)}`,
    ],
    ["a dial is tried", `${LIMITS.dialTries} times, then after about ${time(LIMITS.unreachableRetryMs)}`],
    ["the addresses of one peer are dialled", `${time(LIMITS.nextAddressMs)} apart`],
    [
      "a peer without any link dials",
      `every ${time(LIMITS.aloneRedialMs)}, or every ${time(LIMITS.meteredRedialMs)} on a metered path`,
    ],
    ["a link that is not needed ends", `after ${time(LIMITS.unneededLinkMs)}`],
  ];
}

function time(ms: number): string {
  const units = [
    [DAY_MS, "d"],
    [HOUR_MS, "h"],
    [MINUTE_MS, "min"],
    [SECOND_MS, "s"],
  ] as const;
  const [unitMs, unit] = units.find(([length]) => ms % length === 0) ?? [1, "ms"];
  return `${ms / unitMs} ${unit}`;
}
