import type { HtbCounters } from "../../base/linux/netlink/htb-counters.ts";
import { BANDWIDTH_ALLOCATOR_TIMING } from "../../base/timing/qos.ts";
import type { LimitedUse } from "../../pegasus/contract.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import type { DesiredLimit } from "../../plan/desired/desired.ts";

/** The bandwidth limit of a service on this host. */
export interface BandwidthLimit extends DesiredLimit {
  readonly role: "entry" | "exit";
}

export interface BandwidthAllocatorOptions {
  readonly htbCounters: HtbCounters;
  takeTcpUse(): readonly LimitedUse[];
  setTcpRate(service: { readonly serviceId: string; readonly role: "entry" | "exit" }, bitsPerSecond: number): void;
  /** Sets the rate of the HTB class. Resolves when the kernel has accepted it. */
  setTunnelRate(limit: DesiredLimit, bitsPerSecond: number): Promise<void>;
  nowMs(): number;
}

/** The rates of a service's TCP (Pegasus) and of its tunnel, in bits per second. */
export interface RateSplit {
  readonly tcp: number;
  readonly tunnel: number;
}

/**
 * Splits a limit between TCP and the tunnel. Each may use the bandwidth that the other leaves unused, and at least half
 * of the limit.
 */
export function splitRate(limit: number, used: RateSplit): RateSplit {
  const half = limit / 2;
  return {
    tcp: Math.min(limit, Math.max(half, limit - used.tunnel)),
    tunnel: Math.min(limit, Math.max(half, limit - used.tcp)),
  };
}

interface Allocation {
  readonly limit: BandwidthLimit;
  /** The class's byte counter at the last reading. */
  classBytes: number | undefined;
  /** Moving average. */
  used: RateSplit;
  /** The current rate of the HTB class. */
  tunnelRate: number;
}

/** The weight of the latest reading in the moving average. */
const WEIGHT = 0.4;
/** Smaller changes of the tunnel's rate, as a fraction of the limit, are not applied, because each one runs `tc`. */
const SLACK = 0.02;

/** Divides each service's bandwidth limit between TCP and the tunnel, ten times a second. */
export class BandwidthAllocator {
  readonly #options: BandwidthAllocatorOptions;
  #allocationByService = new Map<string, Allocation>();
  #timer: NodeJS.Timeout | undefined;
  #tickedAt = 0;
  #isSetting = false;

  constructor(options: BandwidthAllocatorOptions) {
    this.#options = options;
  }

  /** Applies the limits of a new plan. A new limit starts with its full rate for both TCP and the tunnel. */
  setLimits(limits: readonly BandwidthLimit[]): void {
    const before = this.#allocationByService;
    this.#allocationByService = new Map(
      limits.map((limit) => {
        const allocation = before.get(limit.owner);
        if (allocation !== undefined && isSame(allocation.limit, limit)) return [limit.owner, allocation];
        return [
          limit.owner,
          { limit, classBytes: undefined, used: { tcp: 0, tunnel: 0 }, tunnelRate: limit.bitsPerSecond },
        ];
      }),
    );
    this.#tickedAt = this.#options.nowMs();
    if (limits.length === 0) this.stop();
    else this.#timer ??= setInterval(() => this.tick(), BANDWIDTH_ALLOCATOR_TIMING.everyMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Reads the usage of TCP and of the tunnel, and sets their new rates. */
  tick(): void {
    const now = this.#options.nowMs();
    const seconds = Math.max(0.001, (now - this.#tickedAt) / 1000);
    this.#tickedAt = now;
    const tcpBytes = new Map(this.#options.takeTcpUse().map(({ serviceId, bytes }) => [serviceId, bytes]));
    const links = new Set([...this.#allocationByService.values()].map(({ limit }) => limit.link));
    const classesByLink = new Map([...links].map((link) => [link, this.#options.htbCounters.read(link)]));
    for (const [serviceId, allocation] of this.#allocationByService) {
      const classBytes = classesByLink.get(allocation.limit.link)?.get(allocation.limit.serviceIndex)?.bytes;
      const before = allocation.classBytes;
      allocation.classBytes = classBytes;
      const passed = classBytes === undefined || before === undefined ? 0 : Math.max(0, classBytes - before);
      allocation.used = {
        tcp: smooth(allocation.used.tcp, ((tcpBytes.get(serviceId) ?? 0) * 8) / seconds),
        tunnel: smooth(allocation.used.tunnel, (passed * 8) / seconds),
      };
      this.#grant(serviceId, allocation, splitRate(allocation.limit.bitsPerSecond, allocation.used));
    }
  }

  #grant(serviceId: string, allocation: Allocation, wanted: RateSplit): void {
    const { limit, tunnelRate } = allocation;
    const isFar = Math.abs(wanted.tunnel - tunnelRate) > limit.bitsPerSecond * SLACK;
    const isBack = wanted.tunnel === limit.bitsPerSecond && tunnelRate !== wanted.tunnel;
    this.#options.setTcpRate({ serviceId, role: limit.role }, wanted.tcp);
    if (!(isFar || isBack) || this.#isSetting) return;
    allocation.tunnelRate = wanted.tunnel;
    this.#isSetting = true;
    void this.#options.setTunnelRate(limit, wanted.tunnel).finally(() => {
      this.#isSetting = false;
    });
  }
}

function isSame(a: BandwidthLimit, b: BandwidthLimit): boolean {
  return a.link === b.link && a.serviceIndex === b.serviceIndex && a.bitsPerSecond === b.bitsPerSecond;
}

function smooth(before: number, seen: number): number {
  const next = before * (1 - WEIGHT) + seen * WEIGHT;
  // Rounds small remainders to zero.
  return next < 1000 ? 0 : Math.round(next);
}

/** Returns the services' limits with the full rates of the plan. */
export function bandwidthLimits(plan: NetworkPlan, limits: readonly DesiredLimit[]): BandwidthLimit[] {
  const servicesById = new Map(plan.services.map((service) => [service.service_id, service]));
  return limits.flatMap((limit): BandwidthLimit[] => {
    const service = servicesById.get(limit.owner);
    if (service === undefined) return [];
    return [{ ...limit, bitsPerSecond: service.bandwidth_limit_mbps * 1_000_000, role: service.role }];
  });
}
