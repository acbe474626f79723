/** The gateway's DNS resolver: keeps dnsmasq in step with the plan and the host, and reports the resolver's faults. */

import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { fault } from "@arctic/core/faults";
import type { IpAddress } from "../addresses/cidr.ts";
import { RESOLVER_TIMING } from "../base/timing/resolver.ts";
import type { Lookup, LookupRequest } from "../contract/dns/lookup.ts";
import { DNS_PORT, RESOLVER_PORT } from "../contract/dns/resolver.ts";
import { type HostFault, hostFaultOf } from "../contract/inspection.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { ResolverAddresses } from "../gateway/routing/resolver-addresses.ts";
import { type Log, messageOf } from "../linux/log.ts";
import { readUdpListeners } from "../linux/reading/udp-listeners.ts";
import type { Runner } from "../linux/runner.ts";
import type { HostConfig, HostInfo } from "../planning/host-info.ts";
import { CanaryProbes } from "./canary-probes.ts";
import { type Check, type Forwarding, forwardingOf, takenPortChecks, upstreamProbes } from "./checks.ts";
import { removeDnsmasqRemains } from "./dnsmasq.ts";
import { DnsmasqGroup, type ResolverSettings } from "./dnsmasq-group.ts";
import { query } from "./query.ts";
import { readHostResolvers, upstreamsAmong } from "./upstreams.ts";

export interface ResolverOptions {
  readonly runner: Runner;
  readonly log: Log;
  readonly host: HostConfig;
}

/** The state of the kernel that the resolver depends on. */
export interface ResolverKernel {
  readonly hostInfo: Pick<HostInfo, "dnsListeners">;
  readonly desired: { readonly resolver: ResolverAddresses | undefined };
}

interface Wanted {
  readonly plan: NetworkPlan;
  readonly forwarding: Forwarding;
  readonly checks: readonly Check[];
  /** The sockets on port 53 that the host's table knows. */
  readonly listeners: readonly IpAddress[] | undefined;
}

export class Resolver {
  readonly #options: ResolverOptions;
  readonly #onPortChange: () => void;
  readonly #probes = new CanaryProbes(query);
  /** This name differs between gateways, because a gateway may use another gateway as its upstream. */
  readonly #publicCanary = `_arctic-${randomBytes(4).toString("hex")}.example`;
  #wanted: Wanted | undefined;
  #running: { readonly group: DnsmasqGroup; readonly timer: NodeJS.Timeout } | undefined;
  #settings: ResolverSettings | undefined;
  /** The first of the host's resolvers, if all of them forward back to this resolver. */
  #loopingUpstream: string | undefined;
  #lastUpdate = Promise.resolve();

  /** @param onPortChange is called while the host's table is outdated, because a program has taken or left port 53. */
  constructor(options: ResolverOptions, onPortChange: () => void) {
    this.#options = options;
    this.#onPortChange = onPortChange;
  }

  /** Call it when the kernel has the plan, because only the host's table keeps strangers away from dnsmasq. */
  async follow(plan: NetworkPlan, { hostInfo, desired }: ResolverKernel): Promise<void> {
    if (plan.resolver === undefined) return;
    const { capturesOwnTraffic, hasInnerNamespace } = this.#options.host;
    const forwarding =
      this.#wanted?.plan === plan
        ? this.#wanted.forwarding
        : forwardingOf(plan, plan.resolver, capturesOwnTraffic && hasInnerNamespace);
    const checks = [...forwarding.checks, ...takenPortChecks(forwarding.served, desired.resolver?.taken ?? [])];
    this.#wanted = { plan, forwarding, checks, listeners: hostInfo.dnsListeners };
    await this.#update();
  }

  /** Call it before the kernel gets a plan without a resolver. */
  async stop(): Promise<void> {
    this.#wanted = undefined;
    await this.#update();
  }

  faults(): HostFault[] {
    if (this.#wanted === undefined) return [];
    const { forwarding, checks } = this.#wanted;
    const failure = this.#running?.group.fault;
    if (failure !== undefined) return [hostFaultOf(failure)];
    const server = this.#loopingUpstream;
    return [
      ...forwarding.faults,
      ...checks.flatMap((check) => check.faultOf(this.#probes.outcomeOf(check)) ?? []),
      ...(server === undefined ? [] : [fault("dns_loop", { cause: "upstream", server })]),
    ].map((found) => hostFaultOf(found));
  }

  /** Asks the resolver as a client at this site would. Returns undefined if the plan has no resolver. */
  async lookup(request: LookupRequest): Promise<Lookup | undefined> {
    return this.#wanted && query(`127.0.0.1:${RESOLVER_PORT}`, request);
  }

  /** Runs one update at a time. Never throws, because the resolver must not stop other traffic. */
  #update(): Promise<void> {
    this.#lastUpdate = this.#lastUpdate
      .then(() => (this.#wanted === undefined ? this.#stopProcesses() : this.#serve(this.#wanted)))
      .catch((error: unknown) => this.#options.log.error({ reason: messageOf(error) }, "resolver_not_updated"));
    return this.#lastUpdate;
  }

  async #serve({ plan, forwarding, checks }: Wanted): Promise<void> {
    if (this.#running === undefined) {
      await removeDnsmasqRemains();
      const group = new DnsmasqGroup(this.#options.runner, this.#options.log);
      this.#running = { group, timer: setInterval(() => this.#poll(), RESOLVER_TIMING.pollEveryMs).unref() };
    }
    const canary = this.#publicCanary;
    const loops = (server: string): boolean => this.#probes.outcomeOf({ server, canary }) === "forwards";
    const resolvers = readHostResolvers();
    const upstreams = upstreamsAmong(resolvers, loops);
    this.#loopingUpstream = upstreams.length === 0 ? resolvers.listed[0] : undefined;
    if (this.#settings?.plan !== forwarding.served || !isDeepStrictEqual(this.#settings.upstreams, upstreams))
      this.#settings = { plan: forwarding.served, upstreams, publicCanary: canary };
    const { group } = this.#running;
    await group.serve(this.#settings);
    const candidates = resolvers.listed.every(loops)
      ? [...resolvers.listed, ...resolvers.behindStub]
      : resolvers.listed;
    const probes = [...checks, ...upstreamProbes(candidates, canary, plan.is_metered === true)];
    void this.#probes.run(group.fault === undefined ? probes : [], () => performance.now());
  }

  async #stopProcesses(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    this.#settings = undefined;
    clearInterval(running?.timer);
    await this.#probes.run([], () => performance.now());
    await running?.group.stop();
  }

  #poll(): void {
    if (this.#wanted === undefined) return;
    if (!isDeepStrictEqual(readUdpListeners(DNS_PORT), this.#wanted.listeners)) this.#onPortChange();
    void this.#update();
  }
}
