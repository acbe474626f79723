import { connect } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import { formatAddress, type IpAddress } from "../../base/addresses/cidr.ts";
import { TCP_PROBE_TIMING, UPLINKS_TIMING } from "../../base/timing/uplinks.ts";
import type { ProbeCounts } from "../../pegasus/paths/stun.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import type { UplinkObservation, UplinkSetting, UplinkState } from "../../plan/contract/uplinks.ts";
import type { HostConfig, HostInfo } from "../../plan/desired/host-info.ts";
import { UPLINKS_TABLE } from "../../plan/desired/names.ts";
import { STEERING_HOOK } from "../../plan/gateway/ruleset/stages.ts";
import { routesBy, routeTo } from "../../plan/gateway/uplink-routing.ts";
import type { TunnelController } from "../../tempest/tunnel-controller.ts";
import type { WireguardEndpoint } from "../../tempest/wireguard.ts";
import type { ActivityMeter } from "../activity/activity-meter.ts";
import type { Probe } from "./health.ts";
import { type HostUplink, hostUplink, sourceFor, type Target, tcpTargets, udpTargets } from "./host-uplinks.ts";
import { UDP_PACE } from "./monitor.ts";
import { QuickTable, type QuickTableAccess } from "./quick-table.ts";
import { UplinkSelector } from "./selector.ts";
import { type Steering, steeringRules } from "./tunnel-steering.ts";
import { type UdpProbe, UdpProbes } from "./udp-probes.ts";
import { UplinkRates } from "./uplink-rates.ts";

export interface UplinksOptions extends QuickTableAccess {
  readonly uplinkSettings: readonly UplinkSetting[];
  readonly host: HostConfig;
}

export interface UplinksUser {
  readonly tunnel: Pick<TunnelController, "endpoints" | "greetPeers">;
  readonly activity: Pick<ActivityMeter, "of" | "refresh" | "restingIds">;
  /** Called when {@link Uplinks.usable} has changed. */
  readonly onChange: () => void;
}

/** A probe and its answer on the wire. */
const PROBE_BYTES = 188;
/** Above this loss rate, even peers that answer no probes are moved off an uplink, unless it is the best uplink. */
const POOR_LOSS = 0.03;

const FAULT_BY_STATE: Readonly<Partial<Record<UplinkState, Fault>>> = {
  tcp_only: fault("uplink_unusable", { cause: "no_udp" }),
  unknown: fault("uplink_unusable", { cause: "no_peer_answers" }),
  down: fault("uplink_unusable", { cause: "no_answer" }),
};

/**
 * Runs the probes of this host's uplinks, and keeps the tunnel on the best uplink. A host without uplinks only answers
 * probes.
 */
export class Uplinks {
  readonly #options: UplinksOptions;
  readonly #names: readonly string[];
  readonly #selector: UplinkSelector;
  readonly #probes: UdpProbes;
  readonly #table: QuickTable;
  readonly #traffic = new UplinkRates();
  #user: UplinksUser | undefined;
  #known: { readonly plan: NetworkPlan; readonly hostInfo: HostInfo } | undefined;
  #uplinkByName: ReadonlyMap<string, HostUplink> = new Map();
  #udpTargets: ReadonlyMap<string, Target> = new Map();
  #tcpTargets: ReadonlyMap<string, WireguardEndpoint> = new Map();
  /** The tunnel's endpoints from which the targets were derived. */
  #endpoints: ReadonlyMap<string, WireguardEndpoint> | undefined;
  /** Maps each address of this host to the address that peers see. */
  readonly #publicByAddress = new Map<string, string>();
  readonly #stateByName = new Map<string, UplinkState>();
  #usableText = "";
  #surveyedAt = Number.NEGATIVE_INFINITY;
  #invitedAt = 0;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;
  #isMetered = false;
  /** Whether the traffic pays for the fast probes, and the peers that are spared the probes of the present pace. */
  #isBusy = false;
  #restingIds: ReadonlySet<string> = new Set();
  #countTunnel: (from: WireguardEndpoint) => number = () => 0;

  constructor(options: UplinksOptions) {
    this.#options = options;
    this.#names = options.uplinkSettings.map(({ name }) => name);
    this.#selector = new UplinkSelector(options.uplinkSettings);
    // Do not answer probes on a standby uplink, so that peers do not keep it busy.
    this.#probes = new UdpProbes({
      answersAt: (address) => !this.#standby.some(({ addresses }) => addresses.includes(address)),
      // Report a metered site as a backup, because no peer sends duplicates to a backup.
      countsFor: (from) => ({ tunnel: this.#countTunnel(from), isBackup: this.isBackup() || this.#isMetered }),
    });
    this.#table = new QuickTable(options, UPLINKS_TABLE, STEERING_HOOK);
  }

  /** The names of all uplinks, best first. Empty after `stop`. */
  get ranking(): readonly string[] {
    return this.#isStopped ? [] : [...new Set([...this.#selector.usable.map(({ name }) => name), ...this.#names])];
  }

  /** The uplinks that TCP may use now, best first. */
  get usable(): readonly HostUplink[] {
    return this.#selector.usable.flatMap(({ name, state }) =>
      state === "missing" ? [] : (this.#uplinkByName.get(name) ?? []),
    );
  }

  async start(user: UplinksUser): Promise<void> {
    this.#user = user;
    if (this.#names.length === 0) await this.#table.remove();
  }

  /** Call this once the kernel has the routes for this plan and this state of the host. */
  follow(plan: NetworkPlan, hostInfo: HostInfo): void {
    if (this.#isStopped) return;
    this.#probes.follow(plan);
    this.#isMetered = plan.is_metered === true;
    if (this.#names.length === 0) return;
    this.#known = { plan, hostInfo };
    this.#uplinkByName = new Map(this.#names.map((name) => [name, hostUplink(name, this.#names, hostInfo)]));
    this.#tcpTargets = tcpTargets(plan, this.#names, hostInfo);
    this.#selector.tcp.setTargets([...this.#tcpTargets.keys()]);
    this.#endpoints = undefined;
    this.#surveyedAt = Number.NEGATIVE_INFINITY;
    this.#schedule(0);
  }

  /**
   * Whether the address belongs to a backup uplink. Without an address, returns whether a backup carries the traffic.
   */
  isBackup(address?: IpAddress): boolean {
    if (address === undefined) return this.#selector.usable[0]?.isBackup === true;
    const hasAddress = (name: string) => this.#uplinkByName.get(name)?.addresses.includes(formatAddress(address));
    return this.#options.uplinkSettings.some(({ name, isBackup }) => isBackup && hasAddress(name));
  }

  /** Sends a probe on the best uplink, unless that uplink is a backup. Calls `answered` with the peer's counts. */
  measure(request: Omit<UdpProbe, "from">, answered: (counts: ProbeCounts) => void): void {
    const from = sourceFor(this.usable[0], request.to.address);
    if (this.isBackup() || (from === undefined && this.#names.length > 0)) return;
    const probe = { ...request, isCounted: true, ...(from === undefined ? {} : { from }) };
    this.#probes.ask(probe, (_, counts) => counts && answered(counts));
  }

  /** @param count the packets that the tunnel has received from the peer at an endpoint. */
  countTunnelBy(count: (from: WireguardEndpoint) => number): void {
    this.#countTunnel = count;
  }

  /** Returns the state of each uplink, or undefined if no uplinks are configured. */
  observe(): UplinkObservation[] | undefined {
    if (this.#names.length === 0) return undefined;
    const { uplinks, usable } = this.#selector;
    return uplinks.map((uplink) => {
      const { name, state, rttMs, loss } = uplink;
      const { addresses = [] } = this.#uplinkByName.get(name) ?? {};
      const { bytesIn, bytesOut } = this.#traffic.totalOf(name);
      const [rateIn, rateOut] = this.#traffic.bitsPerSecond(name);
      const place = state === "down" || state === "missing" ? -1 : usable.indexOf(uplink);
      return {
        name,
        is_backup: uplink.isBackup,
        state,
        reason: this.#reasonFor(name, state),
        addresses: [...addresses],
        loss,
        carries: place < 0 ? "nothing" : place === 0 ? "all" : "tcp",
        rtt_ms: rttMs === undefined ? undefined : Math.round(rttMs * 10) / 10,
        bytes_in: bytesIn,
        bytes_out: bytesOut,
        rate_in_bps: rateIn,
        rate_out_bps: rateOut,
      };
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#probes.close();
    await this.#table.remove();
  }

  get #standby(): HostUplink[] {
    const { uplinks, usable } = this.#selector;
    if (usable[0]?.isBackup === true) return [];
    return uplinks.flatMap(({ name, isBackup }) => (isBackup ? (this.#uplinkByName.get(name) ?? []) : []));
  }

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(
      () => {
        const now = performance.now();
        // Let the event loop read the sockets first, so that a busy host does not count queued answers as lost.
        setImmediate(() => {
          if (this.#isStopped) return;
          try {
            this.#advance(now);
          } catch (error) {
            this.#options.log.error({ reason: messageOf(error) }, "uplinks_not_measured");
          }
          this.#schedule(this.#selector.udp.dueAt - performance.now());
        });
      },
      Math.max(1, delayMs),
    );
  }

  #advance(now: number): void {
    const isSurveyDue = now - this.#surveyedAt >= UPLINKS_TIMING.surveyEveryMs;
    if (isSurveyDue) this.#survey(now);
    const present = [...this.#uplinkByName.values()].flatMap((uplink) =>
      uplink.fault === undefined ? uplink.name : [],
    );
    const { udp, tcp } = this.#selector.advance(new Set(present), this.#isBusy, now);
    for (const probe of udp) this.#sendUdp(probe);
    for (const probe of tcp) this.#sendTcp(probe);
    this.#logStates();
    const usableText = JSON.stringify(this.usable);
    const hasChanged = usableText !== this.#usableText;
    this.#usableText = usableText;
    if (hasChanged || isSurveyDue)
      this.#table.set(steeringRules(this.#steering(now)), () => this.#user?.tunnel.greetPeers());
    if (!hasChanged) return;
    this.#options.log.info({ uplinks: this.usable.map(({ name }) => name) }, "uplinks_chosen");
    this.#user?.onChange();
  }

  /** Does the periodic work that is not urgent. */
  #survey(now: number): void {
    this.#surveyedAt = now;
    const endpoints = this.#user?.tunnel.endpoints;
    if (this.#known !== undefined && endpoints !== undefined && endpoints !== this.#endpoints) {
      this.#endpoints = endpoints;
      this.#udpTargets = udpTargets(this.#known.plan, endpoints, this.#names, this.#known.hostInfo);
      this.#selector.udp.setTargets([...this.#udpTargets.keys()]);
      this.#markResting();
    }
    this.#followActivity(now);
    this.#traffic.sample(now);
    this.#table.repair();
    if (now - this.#invitedAt >= UPLINKS_TIMING.inviteEveryMs) this.#invite(now);
  }

  /** Probes fast if the traffic with some peer pays for it. A metered peer gets only the probes that it has paid for. */
  #followActivity(now: number): void {
    const activity = this.#user?.activity;
    if (activity === undefined) return;
    activity.refresh(now);
    const fastBytesPerMs = ((this.#names.length - this.#standby.length) * PROBE_BYTES) / UDP_PACE.fastMs;
    const peerIds = (this.#known?.plan.peers ?? []).map(({ peer_id }) => peer_id);
    const quiet = peerIds.filter((id) => (activity.of(id)?.budget.uplinkAllowance(now) ?? 0) < fastBytesPerMs);
    this.#isBusy = quiet.length < peerIds.length;
    const resting = this.#isBusy ? new Set(quiet.filter((id) => activity.of(id)?.isMetered)) : activity.restingIds;
    if (isDeepStrictEqual(resting, this.#restingIds)) return;
    this.#restingIds = resting;
    this.#markResting();
  }

  #markResting(): void {
    const peers = this.#known?.plan.peers ?? [];
    const restsByAddress = new Map(
      peers.flatMap(({ peer_id, addresses }) => addresses.map((one) => [one, this.#restingIds.has(peer_id)] as const)),
    );
    const udp = [...this.#udpTargets].filter(([, { peerId }]) => this.#restingIds.has(peerId));
    // Cluster members outside the plan never exchange traffic with this host, so they rest if this host is metered.
    const tcp = [...this.#tcpTargets].filter(([, { address }]) => restsByAddress.get(address) ?? this.#isMetered);
    this.#selector.udp.setResting(new Set(udp.map(([key]) => key)));
    this.#selector.tcp.setResting(new Set(tcp.map(([key]) => key)));
  }

  /**
   * Returns the source address for a probe. Undefined if the uplink has no route to the target, because the probe would
   * leave by another uplink.
   */
  #probeSource(name: string, to: string): string | undefined {
    const route = this.#known && routeTo(to, routesBy(name, this.#known.hostInfo));
    return route && sourceFor(this.#uplinkByName.get(name), to);
  }

  #udpProbe(name: string, key: string): (UdpProbe & { readonly from: string }) | undefined {
    const { peerId = "", endpoints = [] } = this.#udpTargets.get(key) ?? {};
    return endpoints.flatMap((to) => {
      const from = this.#probeSource(name, to.address);
      return from === undefined ? [] : { from, to, peerId };
    })[0];
  }

  #sendUdp(probe: Probe): void {
    const way = this.#udpProbe(probe.uplink, probe.target);
    if (way === undefined) return;
    this.#probes.ask(way, (seen) => {
      this.#publicByAddress.set(way.from, seen);
      this.#selector.udp.receive(probe, performance.now());
    });
  }

  #sendTcp(probe: Probe): void {
    const to = this.#tcpTargets.get(probe.target);
    const from = to && this.#probeSource(probe.uplink, to.address);
    if (to !== undefined && from !== undefined)
      askByTcp(from, to, () => this.#selector.tcp.receive(probe, performance.now()));
  }

  /**
   * Asks peers to send to the uplinks that do not reach them. A peer behind NAT receives nothing from an uplink until
   * it has sent a packet to that uplink.
   */
  #invite(now: number): void {
    this.#invitedAt = now;
    const standby = this.#standby;
    const uplinks = [...this.#uplinkByName.values()].filter((uplink) => !standby.includes(uplink));
    for (const [key, { peerId }] of this.#udpTargets) {
      if (this.#restingIds.has(peerId)) continue;
      const reaches = ({ name }: HostUplink) => this.#selector.udp.healthOf(name)?.reaches(key, now);
      const way = this.#udpProbe(uplinks.find(reaches)?.name ?? "", key);
      if (way === undefined) continue;
      for (const own of uplinks.flatMap((uplink) => (reaches(uplink) === false && sourceFor(uplink, way.from)) || []))
        this.#probes.invite(way, this.#publicByAddress.get(own) ?? own);
    }
  }

  #steering(now: number): Steering {
    const { uplinks, usable } = this.#selector;
    const sources = [...this.#udpTargets].flatMap(([key, { endpoints }]) => {
      const way = this.#udpProbe(this.#selector.uplinkTo(key, now) ?? "", key);
      return way !== undefined && way.to === endpoints[0] ? way : [];
    });
    const proven = usable.filter(({ state }) => state === "up" || state === "tcp_only");
    const left = uplinks.filter(
      (uplink) => uplink !== usable[0] && (!usable.includes(uplink) || (uplink.loss ?? 0) > POOR_LOSS),
    );
    const evictions = left.flatMap((uplink) =>
      (this.#uplinkByName.get(uplink.name)?.addresses ?? []).flatMap((address) => {
        const others = proven.filter((other) => other !== uplink);
        const [to] = others.flatMap(({ name }) => sourceFor(this.#uplinkByName.get(name), address) ?? []);
        return to === undefined ? [] : { address, to };
      }),
    );
    return { tunnelPort: this.#options.host.tunnelPort, uplinks: this.#names, sources, evictions };
  }

  /** Says why an uplink does not work. Undefined if it does. */
  #reasonFor(name: string, state: UplinkState): string | undefined {
    const found = this.#uplinkByName.get(name)?.fault ?? FAULT_BY_STATE[state];
    return found && faultText(found);
  }

  #logStates(): void {
    for (const { name, state } of this.#selector.uplinks) {
      if ((this.#stateByName.get(name) ?? "unknown") === state) continue;
      this.#stateByName.set(name, state);
      const reason = this.#reasonFor(name, state);
      this.#options.log[state === "up" ? "info" : "warn"]({ uplink: name, state, reason }, "uplink_changed");
    }
  }
}

/**
 * Connects from one of this host's addresses, and calls `answered` if that succeeds. Closes the connection with a
 * reset, which takes the fewest packets.
 */
function askByTcp(from: string, { address, port }: WireguardEndpoint, answered: () => void): void {
  const socket = connect({ host: address, port, localAddress: from, timeout: TCP_PROBE_TIMING.connectMs }, () => {
    socket.resetAndDestroy();
    answered();
  });
  for (const event of ["error", "timeout"]) socket.on(event, () => socket.destroy());
  socket.unref();
}
