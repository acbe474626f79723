import { setTimeout as sleep } from "node:timers/promises";
import { hasPorts } from "@arctic/core/match";
import { formatAddress } from "../../base/addresses/cidr.ts";
import { type PackedAddress, unpackAddress } from "../../base/linux/netlink/conntrack-accounting.ts";
import type { FlowSide, TopReport, TrafficUsage } from "./contract.ts";
import { type FlowSource, FlowWatch } from "./flow-watch.ts";
import type { UserFlow } from "./user-flow.ts";

/** Measures who uses a gateway, from the difference between two scans and the flows that the kernel destroys in between. */

export interface Measurement {
  /** The times at which the two scans began. */
  readonly from: number;
  readonly to: number;
  /** The time between the scans, by a monotonic clock. */
  readonly durationMs: number;
  /** The flows of the first scan, by key. */
  readonly before: ReadonlyMap<number, UserFlow>;
  /** The last state of the flows that were destroyed or are in the second scan, by key. */
  readonly after: ReadonlyMap<number, UserFlow>;
  readonly isComplete: boolean;
}

/** Runs for `windowMs` plus the duration of one scan, and leaves nothing running. */
export async function measure(source: FlowSource, windowMs: number): Promise<Measurement> {
  const before = new Map<number, UserFlow>();
  const after = new Map<number, UserFlow>();
  const watch = new FlowWatch(source, (flow) => after.set(flow.key, flow));
  try {
    const from = Date.now();
    const startedAt = performance.now();
    await watch.scan((flow) => before.set(flow.key, flow));
    await sleep(Math.max(0, windowMs - (performance.now() - startedAt)));
    const to = Date.now();
    const durationMs = Math.max(1, Math.round(performance.now() - startedAt));
    await watch.scan((flow) => after.has(flow.key) || after.set(flow.key, flow));
    return { from, to, durationMs, before, after, isComplete: watch.lostEvents === 0 };
  } finally {
    watch.close();
  }
}

/** Adds up a measurement. Pure. */
export function topReport(measurement: Measurement, limit: number): TopReport {
  const { from, to, before, after } = measurement;
  const totals = new Ranking<undefined>();
  const clients = new Ranking<PackedAddress>();
  const servers = new Ranking<PackedAddress>();
  const ports = new Ranking<number>();
  let uncounted = 0;
  for (const { key, side, server, entry } of after.values()) {
    if (!entry.hasCounters) uncounted += 1;
    const isNew = entry.startedAt >= from;
    const earlier = isNew ? undefined : before.get(key)?.entry;
    // Skip an old flow that the first scan missed, because it would add the bytes of its whole lifetime. Without
    // timestamps, such a flow counts as new.
    if (entry.startedAt >= to || (!isNew && earlier === undefined && entry.startedAt !== 0)) continue;
    // Another program may have reset the counters.
    const sent = Math.max(0, entry.bytesSent - (earlier?.bytesSent ?? 0));
    const received = Math.max(0, entry.bytesReceived - (earlier?.bytesReceived ?? 0));
    if (sent + received === 0) continue;
    totals.add(side, undefined, sent, received);
    clients.add(side, entry.source, sent, received);
    servers.add(side, server, sent, received);
    ports.add(side, (entry.protocol << 16) | (hasPorts(entry.protocol) ? entry.port : 0), sent, received);
  }
  const describeAddress = (address: PackedAddress) => ({ address: formatAddress(unpackAddress(address)) });
  return {
    started_at: from,
    duration_ms: measurement.durationMs,
    totals: totals.busiest(1, () => ({})),
    clients: clients.busiest(limit, describeAddress),
    servers: servers.busiest(limit, describeAddress),
    ports: ports.busiest(limit, describePort),
    uncounted_flows: uncounted,
    is_complete: measurement.isComplete,
  };
}

function describePort(key: number): { protocol: number; port?: number } {
  const protocol = key >> 16;
  return hasPorts(protocol) ? { protocol, port: key & 0xffff } : { protocol };
}

/** Sums the usage for each side and key. */
class Ranking<Key> {
  readonly #usageBySide = new Map<FlowSide, Map<Key, TrafficUsage>>();

  add(side: FlowSide, key: Key, sent: number, received: number): void {
    const usageByKey = this.#usageBySide.get(side) ?? new Map<Key, TrafficUsage>();
    this.#usageBySide.set(side, usageByKey);
    const usage = usageByKey.get(key) ?? { side, bytes_sent: 0, bytes_received: 0, flows: 0 };
    usageByKey.set(key, usage);
    usage.bytes_sent += sent;
    usage.bytes_received += received;
    usage.flows += 1;
  }

  /** Returns up to `limit` rows for each side, the busiest first. */
  busiest<Fields>(limit: number, describe: (key: Key) => Fields): (TrafficUsage & Fields)[] {
    return [...this.#usageBySide.values()]
      .flatMap((usageByKey) => [...usageByKey].sort((a, b) => busierFirst(a[1], b[1])).slice(0, limit))
      .map(([key, usage]) => ({ ...describe(key), ...usage }))
      .sort(busierFirst);
  }
}

const busierFirst = (a: TrafficUsage, b: TrafficUsage): number =>
  b.bytes_sent + b.bytes_received - (a.bytes_sent + a.bytes_received);
