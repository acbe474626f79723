/**
 * The link history of a hub: the size of 30 days, the time of a query, and the CPU time of recording.
 *
 *     npm run bench -- link-history [--peers 500] [--days 30]
 *
 * The benchmark writes one batch per step of the finest tier that still retains that step, which produces the same
 * rows as one batch per minute. The last 20 minutes go through the whole recorder, on virtual time.
 */
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PeerId, PeerView } from "@arctic/core";
import type { NetworkPlan, ServiceObservation } from "@arctic/dataplane";
import { numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { SAMPLE_EVERY_MS } from "../../packages/agent/src/monitoring/link-history/batcher.ts";
import { LinkReader, type LinkSource } from "../../packages/agent/src/monitoring/link-history/link-reader.ts";
import { LinkRecorder } from "../../packages/agent/src/monitoring/link-history/link-recorder.ts";
import { LinkStore } from "../../packages/agent/src/monitoring/link-history/link-store.ts";
import {
  type Batch,
  COARSEST_TIER,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  TIERS,
} from "../../packages/agent/src/monitoring/link-history/measurements.ts";
import { limited, median, report, shown } from "../support/report.ts";

const END = Date.parse("2027-03-31T00:00:00Z");
const RECORDED_MS = 20 * MINUTE_MS;
const SERVICES_PER_PEER = 2;

const { values } = parseFlags({
  options: {
    peers: { type: "string", default: "500" },
    days: { type: "string", default: "30" },
    json: { type: "boolean" },
  },
});
const days = numberFlag("days", values.days, 1);
const peerIds = Array.from(
  { length: numberFlag("peers", values.peers, 1) },
  (_, index) => `peer_${String(index).padStart(26, "0")}` as PeerId,
);
const folder = mkdtempSync(join(tmpdir(), "arctic-link-history-"));
const store = new LinkStore(join(folder, "link-history.sqlite"), silentLog);
const clock = createMovedClock(END);
const recorder = new LinkRecorder(store, clock, silentLog);

try {
  const fillMs = timeOf(fill);
  const recordingCpuMs = record();
  const bytes = readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
  const [oldest] = recorder.query({ since: 0, peerId: peerIds[0] }).links;
  const keptDays = ((oldest?.up_seconds ?? 0) + (oldest?.down_seconds ?? 0)) / 86_400;
  if (keptDays < Math.min(days, 30)) throw new Error(`the file has only ${keptDays} days`);
  report([
    limited("file size, including the journal", "MB", bytes / 1e6, 100),
    shown("a query of 24 hours", "ms", queryMs(DAY_MS)),
    shown("a query of 30 days", "ms", queryMs(30 * DAY_MS)),
    limited("recording", "% of a CPU", (100 * recordingCpuMs) / RECORDED_MS, 3),
    shown("filling the file", "s", fillMs / 1000),
  ]);
} finally {
  recorder.close();
  rmSync(folder, { recursive: true, force: true });
}

function fill(): void {
  for (let start = END - days * DAY_MS; start < END; ) {
    const { stepMs } = TIERS.find(({ keepMs }) => END - start <= keepMs + HOUR_MS) ?? COARSEST_TIER;
    store.write(batchOf(start, start + stepMs));
    start += stepMs;
  }
}

/** Every link is busy and lossy, so that its values take many digits. Each link has four outages a day. */
function batchOf(start: number, end: number): Batch {
  const seconds = (end - start) / 1000;
  const totals = {
    rttSamples: seconds / 5,
    rttSumMicros: (seconds / 5) * 80_000,
    rttMaxMicros: 400_000,
    packets: seconds * 9_000,
    lostMillipackets: seconds * 90_000,
    trafficMs: seconds * 1000,
    bytesSent: seconds * 12_500_000,
    bytesReceived: seconds * 12_500_000,
  };
  const recoveredAt = start % (6 * HOUR_MS) === 0 ? start + 30_000 : start;
  const spans = [
    { start, end: recoveredAt, isDown: true },
    { start: recoveredAt, end, isDown: false },
  ].filter((span) => span.end > span.start);
  return { start, end, links: new Map(peerIds.map((id) => [`peer:${id}`, { totals, spans }])) };
}

/** Returns the CPU time in milliseconds. */
function record(): number {
  const reader = new LinkReader(busyHub());
  const before = process.cpuUsage();
  while (clock.elapsedMs() <= RECORDED_MS) {
    recorder.record(reader.read(clock.elapsedMs()));
    clock.pass(SAMPLE_EVERY_MS);
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

function busyHub(): LinkSource {
  const views = peerIds.map((peerId) => ({ peerId, standing: "member", reachability: "connected" }) as PeerView);
  const planned = peerIds.flatMap((peer_id) =>
    Array.from({ length: SERVICES_PER_PEER }, (_, index) => ({ service_id: `${peer_id}-${index}`, peer_id })),
  );
  return {
    otherAgents: () => views,
    dataplane: {
      planned: planned as unknown as NetworkPlan["services"],
      uplinks: undefined,
      faults: [],
      packetsTo: () => ({ delivered: 9 * clock.elapsedMs(), lost: clock.elapsedMs() / 10 }),
      linkTo: (peer_id) => {
        const path = { rtt_ms: 80, segments_sent: 9 * clock.elapsedMs(), segments_resent: clock.elapsedMs() / 10 };
        return { peer_id, links_open: 1, path };
      },
      observationOf: () => {
        const counters = { bytes_in: 3_000 * clock.elapsedMs(), bytes_out: 3_000 * clock.elapsedMs() };
        return { role: "entry", pegasus: counters, tempest: counters } as ServiceObservation;
      },
    },
  };
}

function queryMs(periodMs: number): number {
  const query = (peerId: PeerId) => recorder.query({ since: clock.now() - periodMs, peerId, withPoints: true });
  return median(peerIds.slice(0, 21).map((peerId) => timeOf(() => query(peerId))));
}

function timeOf(work: () => unknown): number {
  const start = performance.now();
  work();
  return performance.now() - start;
}
