import { CONNECT_OUTCOMES, type ConnectOutcome, type Connects } from "../../plan/contract/connect-outcomes.ts";
import { type PegasusCounters, serviceKey } from "../contract.ts";
import type { LastError, ServiceCounts, WorkerCounts } from "./worker-counts.ts";

/** Sums the counts of all workers. The counts of a worker that died remain, except its open flows and links. */

/**
 * The counts of one slot of the pool: `past` sums the workers that died in it, `latest` belongs to the running worker.
 */
export interface WorkerTotals {
  readonly past: WorkerCounts;
  readonly latest: WorkerCounts;
}

export const NO_COUNTS: WorkerCounts = {
  services: [],
  links: [],
  servedLinks: [],
  excessClients: [],
  unmatched: { flows: 0 },
};
export const NO_TOTALS: WorkerTotals = { past: NO_COUNTS, latest: NO_COUNTS };

/** The totals of a slot after its worker died. */
export function totalsAfterDeath({ past, latest }: WorkerTotals): WorkerTotals {
  const ended: WorkerCounts = {
    ...NO_COUNTS,
    services: latest.services.map((service) => ({ ...service, flowsOpen: 0 })),
    unmatched: latest.unmatched,
  };
  return { past: sumCounts([past, ended]), latest: NO_COUNTS };
}

/** The sum over all slots. */
export function totalOf(workers: readonly WorkerTotals[]): PegasusCounters {
  const { services, unmatched, ...lists } = sumCounts(workers.flatMap(({ past, latest }) => [past, latest]));
  return {
    services: services.map(({ lastRefusal, ...counts }) => ({
      ...counts,
      ...(lastRefusal === undefined ? {} : { lastRefusal: lastRefusal.text }),
    })),
    ...lists,
    unmatched: { flows: unmatched.flows, ...(unmatched.last === undefined ? {} : { last: unmatched.last.text }) },
  };
}

function latestOf(a: LastError | undefined, b: LastError | undefined): LastError | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return b.at >= a.at ? b : a;
}

function sumCounts(all: readonly WorkerCounts[]): WorkerCounts {
  return {
    services: sumBy(
      all.flatMap(({ services }) => services),
      serviceKey,
      addServices,
    ),
    links: sumBy(
      all.flatMap(({ links }) => links),
      ({ peerId }) => peerId,
      addLinks,
    ),
    servedLinks: all.flatMap(({ servedLinks }) => servedLinks),
    excessClients: all.flatMap(({ excessClients }) => excessClients),
    unmatched: all.map(({ unmatched }) => unmatched).reduce(addUnmatched, { flows: 0 }),
  };
}

function sumBy<T>(values: readonly T[], keyOf: (value: T) => string, add: (a: T, b: T) => T): T[] {
  const sumByKey = new Map<string, T>();
  for (const value of values) {
    const sum = sumByKey.get(keyOf(value));
    sumByKey.set(keyOf(value), sum === undefined ? value : add(sum, value));
  }
  return [...sumByKey.values()];
}

function addServices(a: ServiceCounts, b: ServiceCounts): ServiceCounts {
  const lastRefusal = latestOf(a.lastRefusal, b.lastRefusal);
  const lastLoop = latestOf(a.lastLoop, b.lastLoop);
  return {
    serviceId: a.serviceId,
    role: a.role,
    flowsOpen: a.flowsOpen + b.flowsOpen,
    flowsTotal: a.flowsTotal + b.flowsTotal,
    flowsRefused: a.flowsRefused + b.flowsRefused,
    bytesIn: a.bytesIn + b.bytesIn,
    bytesOut: a.bytesOut + b.bytesOut,
    connects: addConnects(a.connects, b.connects),
    ...(lastRefusal === undefined ? {} : { lastRefusal }),
    ...(lastLoop === undefined ? {} : { lastLoop }),
  };
}

type LinkCounts = WorkerCounts["links"][number];

function addLinks(a: LinkCounts, b: LinkCounts): LinkCounts {
  const lastError = b.lastError ?? a.lastError;
  const relayId = b.relayId ?? a.relayId;
  const path = addPaths(a.path, b.path);
  return {
    peerId: a.peerId,
    open: a.open + b.open,
    ...(lastError === undefined ? {} : { lastError }),
    ...(relayId === undefined ? {} : { relayId }),
    ...(path === undefined ? {} : { path }),
  };
}

function addPaths(a: LinkCounts["path"], b: LinkCounts["path"]): LinkCounts["path"] {
  if (a === undefined || b === undefined) return a ?? b;
  return { roundTripMs: a.roundTripMs, sent: a.sent + b.sent, resent: a.resent + b.resent };
}

type Unmatched = WorkerCounts["unmatched"];

function addUnmatched(a: Unmatched, b: Unmatched): Unmatched {
  const last = latestOf(a.last, b.last);
  return { flows: a.flows + b.flows, ...(last === undefined ? {} : { last }) };
}

function addConnects(a: Connects, b: Connects): Connects {
  const sum: Partial<Record<ConnectOutcome, number>> = { ...a };
  for (const outcome of CONNECT_OUTCOMES) {
    const count = b[outcome];
    if (count !== undefined) sum[outcome] = (sum[outcome] ?? 0) + count;
  }
  return sum;
}
