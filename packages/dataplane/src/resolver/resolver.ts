/** The gateway's DNS resolver: keeps its processes in step with the plan and the host, and reports the resolver's faults. */

import { randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { formatAddress } from "@arctic/core/cidr";
import { messageOf } from "@arctic/core/internal/base";
import * as z from "zod";
import type { IpAddress } from "../base/addresses/cidr.ts";
import type { Log } from "../base/linux/log.ts";
import type { Runner } from "../base/linux/runner.ts";
import type { StateDir } from "../base/linux/state-dir.ts";
import { readUdpListeners } from "../base/linux/udp-listeners.ts";
import { PATH_PROFILES, profileOf } from "../base/path-profiles.ts";
import { RESOLVER_TIMING } from "../base/timing/resolver.ts";
import { type HostFault, hostFaultOf } from "../plan/contract/inspection.ts";
import type { Lookup, LookupRequest } from "../plan/contract/lookup.ts";
import type { NetworkPlan } from "../plan/contract/plan.ts";
import type { ResolverReport } from "../plan/contract/resolver.ts";
import { CLIENT_SET, DNS_PORT, RESOLVER_ADDRESS, RESOLVER_PORT } from "../plan/contract/resolver.ts";
import type { HostConfig, HostInfo } from "../plan/desired/host-info.ts";
import type { LanAddress, ResolverAddresses } from "../plan/gateway/routing/resolver-addresses.ts";
import { FAMILIES } from "../plan/nftables/nft-objects.ts";
import type { Probe } from "./canary-probes.ts";
import { CanaryProbes } from "./canary-probes.ts";
import { canaryIn } from "./configuration.ts";
import { removeDaemons } from "./daemon.ts";
import { DaemonGroup } from "./daemon-group.ts";
import { type Forwarding, forwardingOf, type ReverseCheck, upstreamProbes } from "./forwarders.ts";
import type { Question } from "./health.ts";
import { faultsFrom, questionsFor } from "./health.ts";
import { query, sendProbe } from "./query.ts";
import { readHostResolvers, withInterfaceName } from "./upstreams.ts";

export const RESOLVER_FILE = "resolver.json";

const memorySchema = z.object({
  /** This name differs between gateways, because a gateway may use another gateway as its upstream. */
  canary: z.string().regex(/^[\w.-]+$/),
  /** The last list of upstreams in which a server has answered. */
  upstreams: z.array(z.string().refine((text) => isIP(text) !== 0)),
});
type Memory = z.infer<typeof memorySchema>;

export interface ResolverOptions {
  readonly runner: Runner;
  readonly log: Log;
  readonly host: HostConfig;
  readonly state: StateDir;
}

/** The state of the kernel that the resolver depends on. */
export interface ResolverKernel {
  readonly hostInfo: Pick<HostInfo, "dnsListeners" | "routes">;
  readonly desired: { readonly resolver: ResolverAddresses | undefined };
}

interface Wanted {
  readonly plan: NetworkPlan;
  readonly forwarding: Forwarding;
  /** The host's addresses whose port 53 leads to this resolver, and those where another program has it. */
  readonly served: readonly string[];
  readonly taken: readonly string[];
  /** The next hops of the host's default routes. */
  readonly routers: readonly string[];
  /** The sockets on port 53 that the host's table knows. */
  readonly listeners: readonly IpAddress[] | undefined;
}

export class Resolver {
  readonly #options: ResolverOptions;
  readonly #onPortChange: () => void;
  readonly #isSiteIdle: () => boolean;
  readonly #probes = new CanaryProbes(sendProbe);
  #memory: Memory | undefined;
  #questions: readonly Question[] = [];
  /** A former data plane may have left processes, too. */
  #mayHaveProcesses = true;
  #wanted: Wanted | undefined;
  #running: { readonly group: DaemonGroup; readonly timer: NodeJS.Timeout } | undefined;
  #upstreams: readonly string[] = [];
  /** The first of the host's resolvers, if all of them forward back to this resolver. */
  #loopingUpstream: string | undefined;
  #lastUpdate = Promise.resolve();

  /** @param onPortChange is called while the host's table is outdated, because a program has taken or left port 53. */
  constructor(options: ResolverOptions, onPortChange: () => void, isSiteIdle = (): boolean => false) {
    this.#isSiteIdle = isSiteIdle;
    this.#options = options;
    this.#onPortChange = onPortChange;
  }

  /** Call it when the kernel has the plan, because only the host's table keeps strangers away from dnsmasq. */
  async follow(plan: NetworkPlan, { hostInfo, desired }: ResolverKernel): Promise<void> {
    if (plan.resolver === undefined) return;
    this.#mayHaveProcesses = true;
    const { capturesOwnTraffic, hasInnerNamespace } = this.#options.host;
    const forwarding =
      this.#wanted?.plan === plan
        ? this.#wanted.forwarding
        : forwardingOf(plan, plan.resolver, capturesOwnTraffic && hasInnerNamespace);
    const textsOf = (own: readonly LanAddress[] = []) =>
      own.toSorted((a, b) => a.address.family - b.address.family).map(({ address }) => formatAddress(address));
    const defaults = hostInfo.routes.filter(({ network }) => network.prefix === 0 && network.family === 4);
    const routers = defaults.flatMap(({ gateways = {} }) => Object.values(gateways));
    this.#wanted = {
      plan,
      forwarding,
      routers,
      served: textsOf(desired.resolver?.served),
      taken: textsOf(desired.resolver?.taken),
      listeners: hostInfo.dnsListeners,
    };
    await this.#update();
  }

  /** Call it before the kernel gets a plan without a resolver. With `leavesRunning`, the resolver keeps answering. */
  async stop(leavesRunning = false): Promise<void> {
    if (leavesRunning) this.#mayHaveProcesses = false;
    this.#wanted = undefined;
    await this.#update();
  }

  faults(): HostFault[] {
    if (this.#wanted === undefined) return [];
    const { forwarding } = this.#wanted;
    const failure = this.#running?.group.fault;
    if (failure !== undefined) return [hostFaultOf(failure)];
    const outcomeOf = (probe: Probe) => this.#probes.outcomeOf(probe);
    const ofServers = forwarding.checks.flatMap((check) => check.faultOf(outcomeOf(check)) ?? []);
    const ofReverse = new Set(this.#reverseLoops(forwarding).map((check) => check.fault));
    return [...forwarding.faults, ...ofServers, ...ofReverse, ...faultsFrom(this.#questions, outcomeOf)].map((found) =>
      hostFaultOf(found),
    );
  }

  async report(): Promise<ResolverReport> {
    const isRunning = this.#running !== undefined && this.#running.group.fault === undefined;
    const lists = FAMILIES.map(async (family) => {
      const { stdout } = await this.#options.runner.run([
        "nft",
        "-j",
        "list",
        "set",
        "inet",
        "arctic",
        `${CLIENT_SET}${family}`,
      ]);
      const clients: string[] = [];
      JSON.parse(stdout || "{}", (key, value) => (key === "val" ? clients.push(value) : value));
      return clients;
    });
    return {
      is_running: isRunning,
      upstreams: isRunning ? [...this.#upstreams] : [],
      clients: (await Promise.all(lists)).flat().sort(),
    };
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

  async #serve(wanted: Wanted): Promise<void> {
    const { plan, forwarding, served, taken, routers } = wanted;
    const { runner, log, host } = this.#options;
    this.#running ??= {
      group: new DaemonGroup(runner, log),
      timer: setInterval(() => this.#poll(), RESOLVER_TIMING.pollEveryMs).unref(),
    };
    const { group } = this.#running;
    const { candidates, memory } = await this.#chooseUpstreams(wanted);
    const upstreams = this.#upstreams;
    const outcomeIn = (domain: string, server: string) => this.#probes.outcomeOf({ server, canary: canaryIn(domain) });
    // A server behind a metered path is probed so seldom that its return would go unnoticed.
    const isRarelyProbed = (server: string) =>
      forwarding.checks.some(
        (one) => one.server === server && one.everyMs > profileOf({ isMetered: false }).dnsProbeEveryMs,
      );
    const forwards = forwarding.served.forwards.map((one) => {
      const usable = one.servers.filter(
        (server) => !served.includes(server) && outcomeIn(one.domain, server) !== "forwards",
      );
      const alive = usable.filter((server) => outcomeIn(one.domain, server) !== "silent");
      return { ...one, servers: alive.length > 0 ? alive : usable.filter(isRarelyProbed) };
    });
    // A DNS server on this host would forward a peer's name back. The uplink's router sees that query in any case.
    const remote = upstreams.filter((server) => !taken.includes(server) && !/^(127\.|::1$)/.test(server));
    const outside = remote.length > 0 ? remote : routers;
    const isMetered = plan.is_metered === true;
    const ofEndpoints = (forwarding.served.endpoints ?? []).flatMap((name) =>
      upstreamProbes(outside.slice(0, 1), name, isMetered),
    );
    await group.serve({
      plan: { ...forwarding.served, forwards },
      upstreams,
      outside,
      publicEndpoints: ofEndpoints.filter((probe) => this.#probes.isKnown(probe)).map(({ canary }) => canary),
      reverseLoops: Object.fromEntries(
        [...Map.groupBy(this.#reverseLoops(forwarding), ({ zone }) => zone)].map(([zone, checks]) => [
          zone,
          checks.map(({ server }) => server),
        ]),
      ),
      publicCanary: memory.canary,
    });

    const expectsPublic = memory.upstreams.length > 0 || Boolean(host.dnsUpstreams?.length);
    this.#questions = questionsFor(
      { ...wanted, upstreams: expectsPublic ? upstreams : [], loopingUpstream: this.#loopingUpstream, isMetered },
      (probe) => this.#probes.outcomeOf(probe),
    );
    const probes = [
      ...this.#questions,
      ...forwarding.checks,
      ...forwarding.reverseChecks,
      ...ofEndpoints,
      ...upstreamProbes(candidates, memory.canary, isMetered),
    ];
    const paced = this.#isSiteIdle() ? probes.map((probe) => this.#atIdlePace(probe)) : probes;
    void this.#probes.run(group.fault === undefined ? paced : [], () => performance.now());
  }

  #reverseLoops({ reverseChecks }: Forwarding): ReverseCheck[] {
    return reverseChecks.filter((check) => this.#probes.outcomeOf(check) === "forwards");
  }

  /** A probe that has failed keeps its pace, so that its fault ends promptly. */
  #atIdlePace(probe: Probe): Probe {
    const outcome = this.#probes.outcomeOf(probe);
    const isUsual =
      probe.everyMs === PATH_PROFILES.active.dnsProbeEveryMs && (outcome === "answers" || outcome === "forwards");
    return isUsual ? { ...probe, everyMs: PATH_PROFILES.idle.dnsProbeEveryMs } : probe;
  }

  /** Uses the listed servers that are not this resolver, or else the last list that worked. Silent servers come last. */
  async #chooseUpstreams({ served }: Wanted): Promise<{ candidates: string[]; memory: Memory }> {
    const { host, state } = this.#options;
    this.#memory ??= (await state.recall(RESOLVER_FILE, memorySchema)) ?? {
      canary: `_arctic-${randomBytes(4).toString("hex")}.example`,
      upstreams: [],
    };
    const { canary, upstreams: remembered } = this.#memory;
    const outcomeOf = (server: string) => this.#probes.outcomeOf({ server, canary });
    const isOther = (server: string) => !served.includes(server) && server !== RESOLVER_ADDRESS;
    const isSilent = (server: string) => outcomeOf(server) === "silent";
    const listed = host.dnsUpstreams?.length ? host.dnsUpstreams.map(withInterfaceName) : readHostResolvers(isSilent);
    // The list may change before its first probe is answered.
    const former = remembered.length > 0 ? remembered : this.#upstreams;
    // Without a name server, the C library asks the host itself.
    const lists = [listed, former, listed.length === 0 ? ["127.0.0.1"] : []].map((list) => list.filter(isOther));
    const usable = lists.map((list) => list.filter((server) => outcomeOf(server) !== "forwards"));
    const chosen = usable.find(({ length }) => length > 0) ?? [];
    this.#loopingUpstream = chosen.length === 0 ? (listed[0] ?? "127.0.0.1") : undefined;
    this.#upstreams = chosen.toSorted((a, b) => Number(isSilent(a)) - Number(isSilent(b)));
    const working = [chosen, former].find((list) => list.some((server) => outcomeOf(server) === "answers"));
    if (working !== undefined && !isDeepStrictEqual(working, remembered)) {
      this.#memory = { canary, upstreams: [...working] };
      await state.save(RESOLVER_FILE, JSON.stringify(this.#memory));
    }
    return { candidates: lists.slice(0, usable.indexOf(chosen) + 1 || undefined).flat(), memory: this.#memory };
  }

  async #stopProcesses(): Promise<void> {
    clearInterval(this.#running?.timer);
    this.#running?.group.release();
    this.#running = undefined;
    await this.#probes.run([], () => performance.now());
    if (!this.#mayHaveProcesses) return;
    this.#mayHaveProcesses = false;
    await removeDaemons();
  }

  #poll(): void {
    if (this.#wanted === undefined) return;
    if (!isDeepStrictEqual(readUdpListeners(DNS_PORT), this.#wanted.listeners)) this.#onPortChange();
    void this.#update();
  }
}
