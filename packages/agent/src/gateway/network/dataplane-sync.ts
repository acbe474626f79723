/** Sends the host's plan to the data plane, and reads back what the data plane has observed. */

import type { PeerId } from "@arctic/core";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { backoffMs, messageOf } from "@arctic/core/internal/base";
import type {
  ActivityReport,
  DataplaneIdentity,
  GatewayReport,
  HostFault,
  NetworkPlan,
  Observation,
  PathRepair,
  ProbedMachines,
  ServiceObservation,
  UplinkObservation,
} from "@arctic/dataplane";
import { PLAN_LEVEL } from "@arctic/dataplane/internal/plan";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import type { DeviceSync } from "../failover/device-sync.ts";
import { type DataplaneLink, identityOf } from "./dataplane-link.ts";
import { LastingFaults } from "./lasting-faults.ts";
import { type PeerTraffic, PeerTrafficMeter } from "./peer-traffic.ts";
import { type PacketCounts, type PathLoss, RecentLoss } from "./recent-loss.ts";

type PeerObservation = Observation["peers"][number];

export interface DataplaneSyncOptions {
  readonly connect: () => Promise<DataplaneLink>;
  readonly plan: () => NetworkPlan;
  readonly twins: () => readonly ProbedMachines[];
  readonly clock: Clock;
  readonly log: Log;
  /** Called with the data plane's public keys after each connect, and when they change. */
  readonly onIdentity: (identity: DataplaneIdentity) => void;
  readonly devices?: DeviceSync;
  /** Called when the state of services may have changed. */
  readonly onObserved: () => void;
}

export type DataplaneStatus =
  | { readonly type: "connected"; readonly identity: DataplaneIdentity; readonly refusal: string | undefined }
  | { readonly type: "absent"; readonly fault: Fault };

const BACKOFF_MS = { first: 500, last: 15_000 } as const;
const SETTLE_MS = 1_500;
const DEBOUNCE_MS = 50;
const POLL_EVERY_MS = 1_000;
/** While the data plane reports an idle site without events, the other reports are read this often. */
const IDLE_POLL_EVERY_MS = 5_000;
/**
 * A plan and an observation list every service, so the pauses grow with the plan to keep the cost per second constant.
 */
const POLL_MS_PER_SERVICE = 5;
const DEBOUNCE_MS_PER_SERVICE = 0.1;
/** An unchanged plan is applied again after this many polls, because Pegasus may have failed to apply it. */
const REAPPLY_EVERY_POLLS = 60;

const OLDER_DATAPLANE = "its data plane is older than its agent: systemctl restart arctic-dataplane";

/** How traffic reaches a peer. Empty if no link joins this host and the peer. */
interface TrafficPath {
  readonly path?: "direct" | "relayed";
  /** The peer that relays the path. */
  readonly relay_id?: PeerId;
  /** Present if UDP does not pass, so that the TCP links carry everything. */
  readonly udp_over_tcp?: true;
}

/**
 * Keeps the data plane in sync with the registry by polling: the data plane never calls the agent. Each round connects
 * if necessary, applies the plan if it has changed, and reads the state of the services. The next round follows after a
 * second, or later if the plan is large. A registry change triggers an earlier round, but reaches the data plane only
 * if it alters the plan.
 */
export class DataplaneSync {
  readonly #options: DataplaneSyncOptions;
  #link: DataplaneLink | undefined;
  /** The data plane's last report on this site. */
  #gateway: GatewayReport | undefined;
  #status: DataplaneStatus = { type: "absent", fault: fault("dataplane_down", { cause: "starting" }) };
  #observationById = new Map<string, ServiceObservation>();
  #linkByPeer = new Map<string, PeerObservation>();
  #repairByPeer = new Map<string, PathRepair>();
  /** The data plane's last report on its checks of paths and its dropped values. */
  activity: ActivityReport | undefined;
  #lossByPeer = new Map<string, RecentLoss>();
  readonly #faults = new LastingFaults();
  #traffic = new PeerTrafficMeter();
  #flowsAtMost: number | undefined;
  #uplinks: readonly UplinkObservation[] | undefined;
  #deniedPackets: number | undefined;
  #planned: NetworkPlan["services"] = [];
  #appliedText: string | undefined;
  #appliedAtMs = 0;
  /** When to read the state of the services again, by the monotonic clock. */
  #pollAtMs = 0;
  /** Until when a round may end early if the site is still idle. A change of the registry resets it. */
  #idleUntilMs = 0;
  #failures = 0;
  #isStopped = false;
  /** When the next round is due, by the monotonic clock. */
  #dueAtMs = Number.POSITIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  /** The latest round. Each round waits for the previous round. */
  #lastRound = Promise.resolve();

  constructor(options: DataplaneSyncOptions) {
    this.#options = options;
  }

  get status(): DataplaneStatus {
    return this.#status;
  }

  /** The number of TCP flows that this host has file descriptors for. `undefined` until the data plane reports it. */
  get flowsAtMost(): number | undefined {
    return this.#flowsAtMost;
  }

  /** The data plane's last report on this host's uplinks. `undefined` if no uplinks are configured. */
  get uplinks(): readonly UplinkObservation[] | undefined {
    return this.#uplinks;
  }

  /** The port on which the data plane accepts links. `undefined` while the agent is not connected to it. */
  get linkPort(): number | undefined {
    return this.#status.type === "connected" ? this.#status.identity.pegasus.port : undefined;
  }

  /** The number of packets that no access rule allowed. `undefined` if this host is not a gateway of any network. */
  get deniedPackets(): number | undefined {
    return this.#deniedPackets;
  }

  /** The data plane's faults that have lasted for some seconds. */
  get faults(): readonly HostFault[] {
    return this.#faults.all;
  }

  get gateway(): GatewayReport | undefined {
    return this.#gateway;
  }

  /** The services of the last plan that was sent, including those derived from networks and rules. */
  get planned(): NetworkPlan["services"] {
    return this.#planned;
  }

  /** The data plane's last report on a service. */
  observationOf(serviceId: string): ServiceObservation | undefined {
    return this.#observationById.get(serviceId);
  }

  /** The data plane's last report on the path to a peer. */
  linkTo(peerId: string): PeerObservation | undefined {
    return this.#linkByPeer.get(peerId);
  }

  /** The data plane's last report on the loss towards a peer, and on its repair. */
  repairTo(peerId: string): PathRepair | undefined {
    return this.#repairByPeer.get(peerId);
  }

  /** The cumulative counts of the packets to a peer that were delivered and lost. */
  packetsTo(peerId: string): PacketCounts | undefined {
    return this.repairTo(peerId)?.packets;
  }

  /** The recent loss on the path to a peer. `undefined` if too little was sent to measure it. */
  lossTo(peerId: string): PathLoss | undefined {
    return this.#lossByPeer.get(peerId)?.at(this.#options.clock.elapsedMs());
  }

  /** The traffic of all services between this host and a peer. */
  trafficTo(peerId: string): PeerTraffic {
    return this.#traffic.of(peerId, this.#options.clock.elapsedMs());
  }

  /** How traffic passes between this host and a peer. */
  pathTo(peer: PeerId): TrafficPath {
    return trafficPathOf(this.linkTo(peer));
  }

  start(): void {
    this.#lastRound = this.#round();
  }

  /** Call this after the registry changes. The new plan is applied after a short debounce. */
  changed(): void {
    this.#idleUntilMs = 0;
    if (this.#link !== undefined)
      this.#scheduleWithin(Math.max(DEBOUNCE_MS, this.#planned.length * DEBOUNCE_MS_PER_SERVICE));
  }

  /** Resolves when the data plane has the latest change, or is slow to take it. */
  async settled(): Promise<void> {
    if (this.#link === undefined) return;
    if (this.#idleUntilMs === 0) this.#lastRound = this.#lastRound.then(() => this.#round());
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#options.clock.after(SETTLE_MS, resolve);
    await Promise.race([this.#lastRound, promise]).finally(cancel);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
    this.#link?.close();
  }

  /** Schedules the next round, unless it is already due sooner. */
  #scheduleWithin(delayMs: number): void {
    const { clock } = this.#options;
    const atMs = clock.elapsedMs() + delayMs;
    if (this.#isStopped || atMs >= this.#dueAtMs) return;
    this.#dueAtMs = atMs;
    this.#cancelTimer?.();
    this.#cancelTimer = clock.after(delayMs, () => {
      this.#lastRound = this.#lastRound.then(() => this.#round());
    });
  }

  async #round(): Promise<void> {
    if (this.#isStopped) return;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    if (this.#link === undefined)
      await this.#connect().catch((error) =>
        this.#retry(fault("dataplane_down", { cause: "unreachable", error: messageOf(error) })),
      );
    const link = this.#link;
    if (link === undefined) return;
    const { clock } = this.#options;
    if (await this.#isStillIdle(link)) return this.#scheduleWithin(this.#pollEveryMs);
    this.#idleUntilMs = clock.elapsedMs() + IDLE_POLL_EVERY_MS;
    try {
      if (await this.#offerDeviceKey(link)) this.#announce();
      const plan = this.#options.plan();
      const text = JSON.stringify(plan);
      if (text === this.#appliedText && clock.elapsedMs() < this.#pollAtMs) {
        this.#options.onObserved();
        return this.#scheduleWithin(this.#pollAtMs - clock.elapsedMs() + DEBOUNCE_MS);
      }
      await this.#options.devices?.watch(link);
      this.#updateObservation(await this.#applyOrObserve(link, plan, text).finally(() => this.#askGateway(link)));
      this.#updateIdentity(link, await link.identity());
      await this.#askRepairs(link);
      this.activity = await link.activity().catch(() => undefined);
      this.#faults.update(await link.faults().catch(() => []), clock.elapsedMs());
    } catch (error) {
      const isOlder = this.#gateway !== undefined && (this.#gateway.plan_level ?? 0) < PLAN_LEVEL;
      this.#refused(link, isOlder ? OLDER_DATAPLANE : messageOf(error));
    }
    this.#pollAtMs = clock.elapsedMs() + this.#pollEveryMs - DEBOUNCE_MS;
    this.#scheduleWithin(this.#pollEveryMs);
  }

  async #isStillIdle(link: DataplaneLink): Promise<boolean> {
    const revision = this.activity?.idle_revision;
    if (revision === undefined || this.#options.clock.elapsedMs() >= this.#idleUntilMs) return false;
    this.activity = await link.activity().catch(() => undefined);
    return this.activity?.idle_revision === revision;
  }

  get #pollEveryMs(): number {
    return Math.max(POLL_EVERY_MS, this.#planned.length * POLL_MS_PER_SERVICE);
  }

  async #connect(): Promise<void> {
    const link = await this.#options.connect();
    const identity = await identityOf(link);
    this.#gateway = undefined;
    await this.#askGateway(link);
    this.#options.devices?.reset();
    await this.#offerDeviceKey(link);
    if (this.#isStopped) return link.close();
    this.#link = link;
    this.#failures = 0;
    this.#appliedText = undefined;
    this.#status = { type: "connected", identity, refusal: undefined };
    const { version, tunnel_backend, relay_engine } = identity;
    this.#options.log.info("dataplane.connected", { version, tunnel_backend, relay_engine });
    link.onClose(() => this.#lost());
    this.#announce();
  }

  /** Returns true if the keys in this peer's record may have changed. */
  async #offerDeviceKey(link: DataplaneLink): Promise<boolean> {
    return (await this.#options.devices?.offerKey(link)) === true;
  }

  #announce(): void {
    if (this.#status.type === "connected") this.#options.onIdentity(this.#status.identity);
  }

  /** Fetches the gateway report. A failure keeps the last report, and must not prevent the plan from being applied. */
  async #askGateway(link: DataplaneLink): Promise<void> {
    this.#gateway = await link.gateway({ twins: this.#options.twins() }).catch(() => this.#gateway);
  }

  async #askRepairs(link: DataplaneLink): Promise<void> {
    const repairs = await link.repairs().catch(() => []);
    if (this.#link !== link) return;
    this.#repairByPeer = new Map(repairs.map((repair) => [repair.peer_id, repair]));
    const known = this.#lossByPeer;
    this.#lossByPeer = new Map();
    for (const peerId of this.#linkByPeer.keys()) {
      const counts = this.packetsTo(peerId);
      if (counts === undefined) continue;
      const loss = known.get(peerId) ?? new RecentLoss();
      loss.update(counts, this.#options.clock.elapsedMs());
      this.#lossByPeer.set(peerId, loss);
    }
  }

  #lost(): void {
    this.#link = undefined;
    this.#idleUntilMs = 0;
    this.#observationById.clear();
    this.#linkByPeer.clear();
    this.#repairByPeer.clear();
    this.#lossByPeer.clear();
    this.#traffic = new PeerTrafficMeter();
    this.#faults.update([], 0);
    this.#flowsAtMost = undefined;
    this.#uplinks = undefined;
    const closed = fault("dataplane_down", { cause: "socket_closed" });
    this.#options.log.warn("dataplane.lost", { reason: faultText(closed) });
    this.#retry(closed);
  }

  #retry(found: Fault): void {
    if (this.#isStopped) return;
    if (this.#failures === 0) this.#options.log.warn("dataplane.absent", { reason: faultText(found) });
    this.#failures += 1;
    this.#status = { type: "absent", fault: found };
    this.#options.onObserved();
    this.#scheduleWithin(backoffMs(this.#failures - 1, BACKOFF_MS.first, BACKOFF_MS.last));
  }

  async #applyOrObserve(link: DataplaneLink, plan: NetworkPlan, text: string): Promise<Observation> {
    const { clock, log } = this.#options;
    const isNew = text !== this.#appliedText;
    const isDue = isNew || clock.elapsedMs() - this.#appliedAtMs >= REAPPLY_EVERY_POLLS * this.#pollEveryMs;
    if (!isDue) return link.observe();
    // Set this before applying: the data plane keeps a plan even if the kernel refuses it, and names its services in
    // traces.
    this.#planned = plan.services;
    const observation = await link.apply(plan);
    this.#appliedText = text;
    this.#appliedAtMs = clock.elapsedMs();
    if (isNew) log.info("dataplane.plan_applied", { services: plan.services.length, peers: plan.peers.length });
    return observation;
  }

  #updateObservation(observation: Observation): void {
    this.#observationById = new Map(observation.services.map((service) => [service.service_id, service]));
    this.#linkByPeer = new Map(observation.peers.map((peer) => [peer.peer_id, peer]));
    this.#traffic.update(this.#planned, this.#observationById, this.#options.clock.elapsedMs());
    this.#flowsAtMost = observation.flows_at_most;
    this.#uplinks = observation.uplinks;
    this.#deniedPackets = observation.denied_packets;
    if (this.#status.type === "connected") this.#status = { ...this.#status, refusal: undefined };
    this.#options.onObserved();
  }

  /**
   * Announces a changed identity. The data plane rotates its keys by itself, and this peer's record must contain the
   * new keys.
   */
  #updateIdentity(link: DataplaneLink, identity: DataplaneIdentity): void {
    const status = this.#status;
    if (this.#link !== link || status.type !== "connected") return;
    if (JSON.stringify(status.identity) === JSON.stringify(identity)) return;
    this.#status = { ...status, identity };
    this.#announce();
  }

  /** Records that the data plane refused the plan. The connection may still be open. */
  #refused(link: DataplaneLink, reason: string): void {
    if (this.#link !== link || this.#status.type !== "connected") return;
    if (this.#status.refusal !== reason) this.#options.log.error("dataplane.refused", { reason });
    this.#status = { ...this.#status, refusal: reason };
    // Make the next round send the plan again, even if it has changed back to the last applied plan.
    this.#appliedText = undefined;
    this.#options.onObserved();
  }
}

function trafficPathOf(observed: Observation["peers"][number] | undefined): TrafficPath {
  const { links_open = 0, relay_id, tunnel } = observed ?? {};
  const udp = tunnel?.over_links === true ? { udp_over_tcp: true as const } : {};
  if (links_open === 0) return udp;
  return relay_id === undefined
    ? { path: "direct", ...udp }
    : { path: "relayed", relay_id: relay_id as PeerId, ...udp };
}
