import { messageOf } from "@arctic/core/internal/base";
import { formatAddress, type IpAddress, parseSocketAddress } from "../../base/addresses/cidr.ts";
import { LOSS_REPAIR_TIMING } from "../../base/timing/repair.ts";
import { hasTraffic } from "../../plan/contract/legs.ts";
import type { LinkSample, PathRepair } from "../../plan/contract/loss-repair.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import type { HostConfig } from "../../plan/desired/host-info.ts";
import { REPAIR_TABLE } from "../../plan/desired/names.ts";
import { REPAIR_HOOK } from "../../plan/gateway/ruleset/stages.ts";
import type { TunnelController } from "../../tempest/tunnel-controller.ts";
import type { WireguardEndpoint } from "../../tempest/wireguard.ts";
import type { ActivityMeter } from "../activity/activity-meter.ts";
import type { InterfaceCounters } from "../activity/interface-counters.ts";
import type { PathModel } from "../activity/path-model.ts";
import type { MaxAge } from "../activity/tunnel-counters.ts";
import { QuickTable, type QuickTableAccess } from "../uplinks/quick-table.ts";
import type { Uplinks } from "../uplinks/uplinks.ts";
import { duplicationRules } from "./duplicates.ts";
import { type DuplicatedPath, Duplicator } from "./duplicator.ts";
import type { Probe } from "./path-loss.ts";
import { sizeOf } from "./probe-history.ts";
import { RepairedPath } from "./repaired-path.ts";

/**
 * Repairs random loss by packet duplication: on a lossy path, the packets of small flows and the tunnel's small packets are sent
 * twice. This file connects the pure decisions of each path to the timers, the probes, nftables and the duplicator.
 */

export interface LossRepairOptions extends QuickTableAccess {
  readonly host: HostConfig;
  /** If false, this host sends no duplicates. It still measures the loss, and answers its peers' probes. */
  readonly lossRepair?: boolean;
  readonly uplinks: Pick<Uplinks, "measure" | "isBackup" | "countTunnelBy">;
  readonly activity: Pick<ActivityMeter, "of" | "counters">;
  readonly tunnel: Pick<TunnelController, "endpoints" | "wake">;
}

type Peer = NetworkPlan["peers"][number];

/** The path to one address of a peer. */
interface Path {
  readonly repair: RepairedPath;
  peerId: string;
  /** The destination of the probes. */
  to: WireguardEndpoint;
  /** When a link or the tunnel last used this address. */
  usedAt: number;
}

/** A probe counts single packets, so it needs fresh counters. A read costs more as the number of interfaces grows. */
const COUNTERS_MAX_AGE: MaxAge = { perInterfaceMs: 0.25 };

export class LossRepair {
  readonly #options: LossRepairOptions;
  readonly #table: QuickTable;
  readonly #duplicator = new Duplicator({ pathOf: (source, destination) => this.#duplicatedPath(source, destination) });
  readonly #pathByAddress = new Map<string, Path>();
  readonly #duplicateBytesByPeer = new Map<string, number>();
  #peerByFingerprint = new Map<string | undefined, Peer>();
  #peerIds: ReadonlySet<string> = new Set();
  #duplicatedAddresses: ReadonlySet<string> = new Set();
  #surveyedAt = 0;
  #timer: { readonly handle: NodeJS.Timeout; readonly dueAt: number } | undefined;

  constructor(options: LossRepairOptions) {
    this.#options = options;
    this.#table = new QuickTable(options, REPAIR_TABLE, REPAIR_HOOK);
    options.uplinks.countTunnelBy((from) => this.#tunnelCounters(this.#peerIdAt(from))?.packetsIn ?? 0);
  }

  /** Removes the table that a killed data plane may have left. */
  start(): Promise<void> {
    return this.#table.remove();
  }

  /** Resolves when the kernel has no table that the plan does not need. */
  async follow(plan: NetworkPlan): Promise<void> {
    const peers = hasTraffic(plan) ? plan.peers : [];
    this.#peerByFingerprint = new Map(peers.map((peer) => [peer.pegasus?.tls_fingerprint, peer]));
    this.#peerIds = new Set(peers.map(({ peer_id }) => peer_id));
    if (peers.length === 0) await this.stop();
    else if (this.#timer === undefined) this.#tick();
  }

  /**
   * Records the latest samples of the workers' links. A link proves that its peer is present, so it also wakes the
   * tunnel.
   */
  noteLinks(samples: readonly LinkSample[]): void {
    const now = performance.now();
    for (const sample of samples) {
      const peer = this.#peerByFingerprint.get(sample.fingerprint);
      if (peer === undefined) continue;
      this.#options.tunnel.wake(peer.peer_id);
      const port = peer.tunnel?.port ?? this.#options.host.tunnelPort;
      const path = this.#pathTo(peer.peer_id, { address: sample.address, port }, now);
      if (path === undefined) continue;
      path.repair.noteLink(sample, now);
      // Duplicates mask a link's loss.
      const isMasked = sample.carriesSmallFlows
        ? this.#duplicatedAddresses.has(path.to.address)
        : path.repair.hasJustReplayed(now);
      if (!isMasked) this.#modelOf(peer.peer_id)?.loss.noteLink(sample);
      this.#probe(path, now);
    }
  }

  /** Returns the highest loss among each peer's paths. Idle paths count only if no path is busy. */
  report(): PathRepair[] {
    const now = performance.now();
    return [...Map.groupBy(this.#pathByAddress.values(), ({ peerId }) => peerId)].map(([peerId, paths]) => {
      const busy = paths.filter(({ repair }) => repair.loss.isBusy(now));
      const counted = busy.length > 0 ? busy : paths;
      const losses = counted.flatMap(({ repair }) => repair.loss.measured.loss ?? []);
      return {
        peer_id: peerId,
        ...(losses.length === 0 || !this.#hasSpareBytes(peerId) ? {} : { loss: Math.max(...losses) }),
        packets: this.#modelOf(peerId)?.loss.totals,
        is_repairing: busy.some(({ to }) => this.#duplicatedAddresses.has(to.address)),
        copy_bytes: this.#duplicateBytesByPeer.get(peerId) ?? 0,
        copy_bps: counted.reduce((sum, { repair }) => sum + repair.duplicateBitsPerSecond, 0),
      };
    });
  }

  async stop(): Promise<void> {
    this.#peerByFingerprint.clear();
    this.#peerIds = new Set();
    clearTimeout(this.#timer?.handle);
    this.#timer = undefined;
    this.#pathByAddress.clear();
    this.#duplicatedAddresses = new Set();
    this.#duplicator.closeSockets();
    await this.#table.remove();
  }

  #tick(): void {
    this.#timer = undefined;
    const now = performance.now();
    try {
      if (now - this.#surveyedAt >= LOSS_REPAIR_TIMING.surveyEveryMs) this.#survey(now);
      for (const path of this.#pathByAddress.values()) this.#probe(path, now);
    } catch (error) {
      this.#options.log.error({ reason: messageOf(error) }, "loss_not_measured");
    }
    this.#tickBy(this.#surveyedAt + LOSS_REPAIR_TIMING.surveyEveryMs, now);
  }

  /** Makes sure that the next tick is no later than `dueAt`. */
  #tickBy(dueAt: number, now: number): void {
    if (dueAt >= (this.#timer?.dueAt ?? Number.POSITIVE_INFINITY)) return;
    clearTimeout(this.#timer?.handle);
    // A timer that fires a fraction of a millisecond early would have to be set again.
    this.#timer = { handle: setTimeout(() => this.#tick(), Math.max(0, Math.ceil(dueAt - now)) + 1).unref(), dueAt };
  }

  /** Sends the path's due probes, and schedules the next. */
  #probe(path: Path, now: number): void {
    const { repair, peerId, to } = path;
    if (this.#pathByAddress.get(to.address) !== path || this.#options.uplinks.isBackup()) return;
    if (!this.#hasSpareBytes(peerId)) {
      if (repair.sparseProbes.take(now)) this.#send(path, repair.loss.extraProbe(now), true);
      this.#tickBy(repair.sparseProbes.dueAt(now), now);
    } else {
      for (const probe of repair.loss.advance(now)) this.#send(path, probe, repair.watchesTunnel);
      this.#tickBy(repair.loss.dueAt(now), now);
    }
  }

  /** @param watchesTunnel whether to compare the answer with the number of packets that the tunnel has sent. */
  #send(path: Path, { number, paddedBytes }: Probe, watchesTunnel: boolean): void {
    const { repair, peerId, to } = path;
    const tunnelSent = watchesTunnel ? this.#tunnelCounters(peerId)?.packetsOut : undefined;
    const sentAt = performance.now();
    this.#options.uplinks.measure({ to, peerId, paddedBytes }, (counts) => {
      const now = performance.now();
      const span = repair.loss.receive({ number, delayMs: now - sentAt, counts }, tunnelSent, now);
      if (span !== undefined) this.#modelOf(peerId)?.loss.noteProbes(sizeOf(span), span.lost, now);
      if (tunnelSent !== undefined) repair.sparseProbes.noteMissing(tunnelSent - counts.tunnel, now);
      this.#probe(path, now);
    });
  }

  #modelOf(peerId: string): PathModel | undefined {
    return this.#options.activity.of(peerId);
  }

  /** Other paths get few probes and no duplicates. */
  #hasSpareBytes(peerId: string): boolean {
    return this.#modelOf(peerId)?.profile.hasSpareBytes === true;
  }

  /** Whether the path's bytes cost money, because an end is metered or this host is on a backup uplink. */
  #isCostly({ peerId }: Path): boolean {
    return !this.#hasSpareBytes(peerId) || this.#options.uplinks.isBackup();
  }

  #survey(now: number): void {
    this.#surveyedAt = now;
    const tunnelled = new Set<Path>();
    for (const [peerId, endpoint] of this.#options.tunnel.endpoints) {
      const path = this.#pathTo(peerId, endpoint, now);
      if (path?.peerId !== peerId) continue;
      // The tunnel knows the port that a NAT has given the peer. A link knows only the announced port.
      path.to = { address: path.to.address, port: endpoint.port };
      tunnelled.add(path);
    }
    for (const [address, path] of this.#pathByAddress) {
      const isGone = now - path.usedAt > LOSS_REPAIR_TIMING.forgetAfterMs || !this.#peerIds.has(path.peerId);
      if (isGone) this.#pathByAddress.delete(address);
      else path.repair.survey(tunnelled.has(path), now);
    }
    this.#updateRules();
  }

  /** Configures nftables to log the packets of the paths that need duplicates. */
  #updateRules(): void {
    const { lossRepair, host } = this.#options;
    const paths = lossRepair === false ? [] : [...this.#pathByAddress.values()];
    const lossy = paths.filter((path) => path.repair.loss.needsDuplicates && !this.#isCostly(path));
    const logGroup = lossy.length === 0 ? undefined : this.#duplicator.logGroup();
    if (logGroup === undefined && this.#duplicatedAddresses.size === 0) return;
    const addresses = lossy.map(({ to }) => to.address);
    this.#setDuplicated(new Set(addresses));
    this.#duplicator.refresh(lossy.length === 0 ? 0 : Math.min(...lossy.map(({ repair }) => repair.delayMs)));
    if (logGroup === undefined) {
      void this.#table.remove();
      return;
    }
    this.#table.set(duplicationRules(addresses, host.tunnelPort, logGroup));
    this.#table.repair();
  }

  #setDuplicated(addresses: ReadonlySet<string>): void {
    const { log } = this.#options;
    for (const address of addresses)
      if (!this.#duplicatedAddresses.has(address)) log.info({ address }, "loss_repair_started");
    for (const address of this.#duplicatedAddresses) {
      if (addresses.has(address)) continue;
      const isOverloaded = this.#pathByAddress.get(address)?.repair.loss.phase === "overloaded";
      log.info(
        { address, ...(isOverloaded ? { reason: "the path has no spare capacity for duplicates" } : {}) },
        "loss_repair_ended",
      );
    }
    this.#duplicatedAddresses = addresses;
  }

  #duplicatedPath(source: IpAddress, destination: IpAddress): DuplicatedPath | undefined {
    const address = formatAddress(destination);
    const path = this.#duplicatedAddresses.has(address) ? this.#pathByAddress.get(address) : undefined;
    if (path === undefined || this.#options.uplinks.isBackup(source)) return undefined;
    const { repair, peerId } = path;
    return {
      segmentBytes: repair.segmentBytes,
      baseMs: repair.loss.measured.baseMs,
      admitReplay: (now) => repair.admitReplay(now),
      admit: (bytes, now) => repair.admit(bytes, now),
      noteDuplicates: (bytes, now) => {
        repair.noteDuplicates(bytes);
        this.#duplicateBytesByPeer.set(peerId, (this.#duplicateBytesByPeer.get(peerId) ?? 0) + bytes);
        this.#probe(path, now);
      },
    };
  }

  /** Finds or creates a path. Returns undefined if the address is malformed. */
  #pathTo(peerId: string, { address: text, port }: WireguardEndpoint, now: number): Path | undefined {
    const address = this.#pathByAddress.has(text) ? text : canonicalAddress(text);
    const activity = this.#options.activity.of(peerId);
    if (address === undefined || activity === undefined) return undefined;
    const path = this.#pathByAddress.get(address) ?? {
      repair: new RepairedPath(activity, now),
      peerId,
      to: { address, port },
      usedAt: now,
    };
    // Peers behind one NAT share the path. The peer with traffic gets the probes, and pays for them.
    if (path.peerId !== peerId && !path.repair.loss.isBusy(now)) {
      path.peerId = peerId;
      path.to = { address, port };
      path.repair.follow(activity);
    }
    path.usedAt = now;
    this.#pathByAddress.set(address, path);
    return path;
  }

  #peerIdAt({ address, port }: WireguardEndpoint): string | undefined {
    const path = this.#pathByAddress.get(address);
    return path?.to.port === port ? path.peerId : undefined;
  }

  #tunnelCounters(peerId: string | undefined): InterfaceCounters | undefined {
    if (peerId === undefined) return undefined;
    return this.#options.activity.counters.get(peerId, COUNTERS_MAX_AGE, performance.now());
  }
}

function canonicalAddress(text: string): string | undefined {
  const address = parseSocketAddress(text);
  return address && formatAddress(address);
}
