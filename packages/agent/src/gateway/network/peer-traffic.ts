/** Sums the counters of this host's services by the peer at their other end, and derives the current rates. Pure. */
import type { PlanService, ServiceObservation } from "@arctic/dataplane";

export interface PeerTraffic {
  /** Since the data plane started. */
  readonly bytes_sent: number;
  readonly bytes_received: number;
  readonly flows_open: number;
  readonly rate_sent_bps: number;
  readonly rate_received_bps: number;
}

type Observed = Pick<ServiceObservation, "role" | "pegasus" | "tempest">;

interface Bytes {
  readonly sent: number;
  readonly received: number;
}

/** The bytes that passed between two observations. Idle peers have no entry. */
interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
  readonly bytesByPeer: ReadonlyMap<string, Bytes>;
}

const NO_BYTES: Bytes = { sent: 0, received: 0 };
/** A rate is the average of the intervals that ended within this time before the latest observation. */
const WINDOW_MS = 5_000;
/** A data plane that has not answered for this long has no current rates. */
const STALE_AFTER_MS = 60_000;

export class PeerTrafficMeter {
  #totalByPeer = new Map<string, Bytes & { readonly flows: number }>();
  #bytesByService = new Map<string, Bytes>();
  #observedAtMs: number | undefined;
  #intervals: readonly Interval[] = [];

  /** Takes the data plane's latest counters. `nowMs` is monotonic. */
  update(
    services: readonly Pick<PlanService, "service_id" | "peer_id">[],
    observedById: ReadonlyMap<string, Observed>,
    nowMs: number,
  ): void {
    const previous = this.#bytesByService;
    const bytesByPeer = new Map<string, Bytes>();
    this.#bytesByService = new Map();
    this.#totalByPeer = new Map();
    for (const { service_id, peer_id } of services) {
      const observed = observedById.get(service_id);
      if (observed === undefined) continue;
      const bytes = bytesOf(observed);
      this.#bytesByService.set(service_id, bytes);
      const total = this.#totalByPeer.get(peer_id) ?? { ...NO_BYTES, flows: 0 };
      this.#totalByPeer.set(peer_id, { ...sum(total, bytes), flows: total.flows + observed.pegasus.flows_open });
      const growth = growthOf(previous.get(service_id) ?? bytes, bytes);
      if (growth.sent + growth.received > 0)
        bytesByPeer.set(peer_id, sum(bytesByPeer.get(peer_id) ?? NO_BYTES, growth));
    }
    const recent = this.#intervals.filter(({ toMs }) => toMs > nowMs - WINDOW_MS);
    this.#intervals = [...recent, { fromMs: this.#observedAtMs ?? nowMs, toMs: nowMs, bytesByPeer }];
    this.#observedAtMs = nowMs;
  }

  of(peerId: string, nowMs: number): PeerTraffic {
    const { sent = 0, received = 0, flows = 0 } = this.#totalByPeer.get(peerId) ?? {};
    const intervals = this.#intervals.filter(({ toMs }) => toMs > nowMs - STALE_AFTER_MS);
    const spanMs = intervals.reduce((total, { fromMs, toMs }) => total + toMs - fromMs, 0);
    const recent = intervals.map(({ bytesByPeer }) => bytesByPeer.get(peerId) ?? NO_BYTES).reduce(sum, NO_BYTES);
    const rateOf = (bytes: number) => (spanMs === 0 ? 0 : Math.ceil((bytes * 8_000) / spanMs));
    return {
      bytes_sent: sent,
      bytes_received: received,
      flows_open: flows,
      rate_sent_bps: rateOf(recent.sent),
      rate_received_bps: rateOf(recent.received),
    };
  }
}

/** A service's `bytes_in` come from its clients, so the entry sends them and the exit receives them. */
function bytesOf({ role, pegasus, tempest }: Observed): Bytes {
  const fromClients = pegasus.bytes_in + tempest.bytes_in;
  const toClients = pegasus.bytes_out + tempest.bytes_out;
  return role === "entry" ? { sent: fromClients, received: toClients } : { sent: toClients, received: fromClients };
}

/** Returns the increase between two readings. A counter that has decreased was reset, and adds 0. */
function growthOf(before: Bytes, after: Bytes): Bytes {
  return { sent: Math.max(0, after.sent - before.sent), received: Math.max(0, after.received - before.received) };
}

function sum(a: Bytes, b: Bytes): Bytes {
  return { sent: a.sent + b.sent, received: a.received + b.received };
}
