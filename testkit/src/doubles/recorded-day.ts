import type { PeerId } from "@arctic/core";
import type { Reading } from "../../../packages/agent/src/monitoring/link-history/batcher.ts";
import { LinkRecorder } from "../../../packages/agent/src/monitoring/link-history/link-recorder.ts";
import { LinkStore } from "../../../packages/agent/src/monitoring/link-history/link-store.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../packages/agent/src/monitoring/link-history/measurements.ts";
import { linkHistoryPath } from "../../../packages/agent/src/storage/state/agent-files.ts";
import { createMovedClock } from "./moved-clock.ts";
import { silentLog } from "./silent-log.ts";

const STEP_MS = 30_000;

/**
 * Writes a day of synthetic link history for the path to `peer` into the state directory of a stopped agent. During
 * that day the agent is off for 90 minutes. Later a download saturates the uplink for two hours, and then the path is
 * down for 40 minutes.
 */
export function recordDay(stateDir: string, peer: PeerId): void {
  const clock = createMovedClock(Date.now() - DAY_MS - HOUR_MS);
  const recorder = new LinkRecorder(new LinkStore(linkHistoryPath(stateDir), silentLog), clock, silentLog);
  const counters = { sent: 0, received: 0, segments: 0, resent: 0 };
  for (let step = 0; step <= (DAY_MS + HOUR_MS) / STEP_MS; step += 1) {
    const minute = (step * STEP_MS) / MINUTE_MS;
    const isDuring = (from: number, minutes: number): boolean => minute > from && minute <= from + minutes;
    const isDown = isDuring(1020, 40);
    const isLoaded = isDuring(900, 120);
    const noise = 1 + 0.15 * Math.sin(minute / 7) + 0.1 * Math.sin(minute / 2.3);
    const bps = isDown ? 0 : noise * (isLoaded ? 42e6 : 9e6 + 6e6 * Math.cos(minute / 230));
    const bytes = Math.round((bps * STEP_MS) / 8_000);
    counters.sent += bytes;
    counters.received += Math.round(bytes / 5);
    counters.segments += Math.round(bytes / 1400);
    counters.resent += Math.round((bytes / 1400) * noise * (isLoaded ? 0.03 : 0.001));
    const rttMs = (isLoaded ? 110 : 22) * noise * (step % 7 === 0 ? 1.6 : 1);
    const reading: Reading = {
      key: `peer:${peer}`,
      isDown,
      tcp: { rttMs, sent: counters.segments },
      packets: { delivered: counters.segments - counters.resent, lost: counters.resent },
      bytes: new Map([["service", [counters.sent, counters.received]]]),
    };
    if (!isDuring(390, 90)) recorder.record([reading]);
    clock.pass(STEP_MS);
  }
  recorder.stop();
  recorder.close();
}
