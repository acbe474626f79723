import { formatAddress, parseSocketAddress } from "../addresses/cidr.ts";
import { hasTraffic } from "../contract/legs.ts";
import type { LinkSample, PathRepair } from "../contract/loss-repair.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { REPAIR_HOOK } from "../gateway/ruleset/stages.ts";
import type { Within } from "../linux/namespace.ts";
import { openPacketLog, type PacketLog, receivePackets } from "../linux/netlink/packet-log.ts";
import type { HostConfig } from "../planning/host-info.ts";
import { REPAIR_TABLE, vxlanName } from "../planning/names.ts";
import type { TunnelController } from "../tempest/tunnel-controller.ts";
import type { WireguardEndpoint } from "../tempest/wireguard.ts";
import { type LinkCounters, LinkReading } from "../uplinks/link-traffic.ts";
import { QuickTable, type QuickTableAccess } from "../uplinks/quick-table.ts";
import type { Uplinks } from "../uplinks/uplinks.ts";
import { copiesOf, copyRules, readPacket } from "./copies.ts";
import { CopyBudget } from "./copy-budget.ts";
import { CopySender } from "./copy-sender.ts";
import { PathLoss } from "./path-loss.ts";

/**
 * Repairs random loss before anybody waits for it: on a lossy path, the packets of small flows and the tunnel's small packets are
 * sent a second time. nftables logs them, and this process sends the copies a moment later, behind the rest of their burst.
 */

export interface LossRepairOptions extends QuickTableAccess {
  readonly host: HostConfig;
  /** If false, it still measures the loss, and answers the peers' probes. */
  readonly lossRepair?: boolean;
  readonly uplinks: Pick<Uplinks, "measure" | "isBackup" | "countTunnelBy">;
  /** Enters the namespace of the tunnel's interface. */
  readonly within: Within;
  readonly tunnel: Pick<TunnelController, "endpoints" | "wake">;
}

/** The way to one address of a peer. */
interface Path {
  peerId: string;
  to: WireguardEndpoint;
  readonly loss: PathLoss;
  readonly budget: CopyBudget;
  /** The packets that the tunnel had sent at the last survey. Undefined if the tunnel takes another way. */
  tunnelSent: number | undefined;
  segmentBytes: number;
  /** The bytes of downloads and of copies since the last survey, and the copies' rate before. */
  downloadBytes: number;
  copyBytes: number;
  copyBitsPerSecond: number;
  usedAt: number;
}

const SURVEY_EVERY_MS = 500;
/** How old the tunnels' counters may be: for a probe, which counts lost packets, and for the survey, which only looks for traffic. */
const PROBE_MS_PER_LINK = 0.25;
const SURVEY_MS_PER_LINK = 5;
const FORGET_AFTER_MS = 600_000;
/** A copy follows after a tenth of the round trip, at most this. TCP waits a quarter of a round trip for a missing segment. */
const LONGEST_DELAY_MS = 10;

export class LossRepair {
  readonly #options: LossRepairOptions;
  readonly #table: QuickTable;
  readonly #sender = new CopySender();
  readonly #pathByAddress = new Map<string, Path>();
  readonly #copyBytesByPeer = new Map<string, number>();
  #peers: NetworkPlan["peers"] = [];
  #peerByFingerprint = new Map<string | undefined, NetworkPlan["peers"][number]>();
  #packets: PacketLog | undefined;
  #copied: ReadonlySet<string> = new Set();
  #surveyedAt = 0;
  #links: { readonly at: number; readonly counters: LinkReading } | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: LossRepairOptions) {
    this.#options = options;
    this.#table = new QuickTable(options, REPAIR_TABLE, REPAIR_HOOK);
    options.uplinks.countTunnelBy((from) => this.#tunnelCounters(this.#peerAt(from))?.packetsIn ?? 0);
  }

  /** Removes the table that a killed data plane may have left. */
  start(): Promise<void> {
    return this.#table.remove();
  }

  /** Resolves when the kernel has no table that the plan does not need. */
  async follow(plan: NetworkPlan): Promise<void> {
    this.#peers = hasTraffic(plan) ? plan.peers : [];
    this.#peerByFingerprint = new Map(this.#peers.map((peer) => [peer.pegasus?.tls_fingerprint, peer]));
    if (this.#peers.length === 0) await this.stop();
    else if (this.#timer === undefined) this.#tick();
  }

  /** Takes the latest samples of the workers' links. A peer with a link is not absent. */
  noteLinks(samples: readonly LinkSample[]): void {
    const now = performance.now();
    for (const sample of samples) {
      const peer = this.#peerByFingerprint.get(sample.fingerprint);
      if (peer !== undefined) this.#options.tunnel.wake(peer.peer_id);
      const port = peer?.tunnel?.port ?? this.#options.host.tunnelPort;
      const path = peer && this.#pathTo(peer.peer_id, { address: sample.address, port }, now);
      if (path === undefined) continue;
      path.loss.noteLink(sample, now);
      if (sample.carriesSmallFlows) path.segmentBytes = sample.segmentBytes;
      else if (sample.isBacklogged) {
        path.downloadBytes += sample.bytes;
        path.loss.noteDownload(now);
      }
    }
    this.#tick();
  }

  /** For each peer, the path with the most loss. Idle paths count only if none is busy. */
  report(): PathRepair[] {
    return [...Map.groupBy(this.#pathByAddress, ([, { peerId }]) => peerId)].map(([peerId, all]) => {
      const busy = all.filter(([, { loss }]) => loss.isBusy(performance.now()));
      const own = busy.length > 0 ? busy : all;
      const losses = own.flatMap(([, { loss }]) => loss.loss ?? []);
      return {
        peer_id: peerId,
        ...(losses.length === 0 ? {} : { loss: Math.max(...losses) }),
        is_repairing: busy.some(([address]) => this.#copied.has(address)),
        copy_bytes: this.#copyBytesByPeer.get(peerId) ?? 0,
        copy_bps: own.reduce((sum, [, { copyBitsPerSecond }]) => sum + copyBitsPerSecond, 0),
      };
    });
  }

  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#peers = [];
    this.#peerByFingerprint.clear();
    this.#pathByAddress.clear();
    this.#copied = new Set();
    this.#sender.close();
    await this.#table.remove();
  }

  #tick(): void {
    clearTimeout(this.#timer);
    const now = performance.now();
    if (now - this.#surveyedAt >= SURVEY_EVERY_MS) this.#survey(now);
    let dueAt = this.#surveyedAt + SURVEY_EVERY_MS;
    for (const path of this.#pathByAddress.values()) {
      this.#probe(path, now);
      dueAt = Math.min(dueAt, path.loss.dueAt(now));
    }
    this.#timer = this.#peers.length === 0 ? undefined : setTimeout(() => this.#tick(), dueAt - now).unref();
  }

  #probe(path: Path, sentAt: number): void {
    const number = path.loss.advance(sentAt);
    if (number === undefined) return;
    const tunnelSent = path.tunnelSent === undefined ? undefined : this.#tunnelCounters(path.peerId)?.packetsOut;
    this.#options.uplinks.measure(path, (counts) => {
      const now = performance.now();
      path.loss.receive({ number, delayMs: now - sentAt, counts }, tunnelSent, now);
    });
  }

  #survey(now: number): void {
    const elapsedMs = now - this.#surveyedAt;
    this.#surveyedAt = now;
    const tunnelled = new Set<Path | undefined>();
    for (const [peerId, to] of this.#options.tunnel.endpoints) {
      const [path, sent] = [
        this.#pathTo(peerId, to, now),
        this.#tunnelCounters(peerId, SURVEY_MS_PER_LINK)?.packetsOut,
      ];
      if (path === undefined || sent === undefined) continue;
      if (sent > (path.tunnelSent ?? sent)) path.loss.noteTunnel(now);
      tunnelled.add(Object.assign(path, { peerId, to, tunnelSent: sent }));
    }
    const peerIds = new Set(this.#peers.map(({ peer_id }) => peer_id));
    for (const [address, path] of this.#pathByAddress) {
      if (!tunnelled.has(path)) path.tunnelSent = undefined;
      if (now - path.usedAt > FORGET_AFTER_MS || !peerIds.has(path.peerId)) this.#pathByAddress.delete(address);
      path.budget.adapt({
        downloadBytesPerMs: path.downloadBytes / elapsedMs,
        standingQueueMs: path.loss.standingQueueMs,
      });
      Object.assign(path, {
        downloadBytes: 0,
        copyBytes: 0,
        copyBitsPerSecond: Math.round((path.copyBytes * 8000) / elapsedMs),
      });
    }
    this.#chooseCopied();
  }

  #chooseCopied(): void {
    const { lossRepair, uplinks, host, log } = this.#options;
    const isOn = lossRepair !== false && !uplinks.isBackup();
    const lossy = [...this.#pathByAddress].flatMap(([address, { loss }]) => (isOn && loss.needsCopies ? address : []));
    const packets = lossy.length === 0 ? undefined : this.#openLog();
    if (packets === undefined && this.#copied.size === 0) return;
    for (const address of new Set([...lossy, ...this.#copied]))
      if (lossy.includes(address) !== this.#copied.has(address))
        log.info({ address }, this.#copied.has(address) ? "loss_repair_ended" : "loss_repair_started");
    this.#copied = new Set(lossy);
    if (packets === undefined) return void this.#table.remove();
    this.#table.set(copyRules(lossy, host.tunnelPort, packets.group));
    this.#table.repair();
  }

  #openLog(): PacketLog | undefined {
    if (this.#packets !== undefined) return this.#packets;
    this.#packets = openPacketLog();
    if (this.#packets !== undefined) receivePackets(this.#packets.fd, ({ bytes }) => this.#copy(bytes));
    return this.#packets;
  }

  #copy(bytes: Buffer): void {
    const packet = readPacket(bytes);
    const address = packet === undefined ? "" : formatAddress(packet.destination);
    const path = this.#copied.has(address) ? this.#pathByAddress.get(address) : undefined;
    if (packet === undefined || path === undefined || this.#options.uplinks.isBackup(packet.source)) return;
    const now = performance.now();
    const copies = copiesOf(packet, path.segmentBytes).filter(({ length }) => path.budget.admit(length, now));
    if (copies.length === 0) return;
    const send = (): void => {
      const sent = copies.reduce((sum, copy) => sum + (this.#sender.send(packet, copy) ? copy.length : 0), 0);
      path.copyBytes += sent;
      this.#copyBytesByPeer.set(path.peerId, (this.#copyBytesByPeer.get(path.peerId) ?? 0) + sent);
    };
    setTimeout(send, Math.min(LONGEST_DELAY_MS, path.loss.baseMs / 10));
  }

  #pathTo(peerId: string, to: WireguardEndpoint, now: number): Path | undefined {
    const parsed = parseSocketAddress(to.address);
    if (parsed === undefined) return undefined;
    const address = formatAddress(parsed);
    const path = this.#pathByAddress.get(address) ?? {
      ...{
        peerId,
        to: { address, port: to.port },
        loss: new PathLoss(),
        budget: new CopyBudget(),
        tunnelSent: undefined,
      },
      ...{ segmentBytes: 1_200, downloadBytes: 0, copyBytes: 0, copyBitsPerSecond: 0, usedAt: now },
    };
    path.usedAt = now;
    this.#pathByAddress.set(address, path);
    return path;
  }

  #peerAt({ address, port }: WireguardEndpoint): string {
    const path = this.#pathByAddress.get(address);
    return path?.to.port === port ? path.peerId : "";
  }

  /** A hub reads the counters of all its tunnels at once, so a reading lasts as long as they are many. */
  #tunnelCounters(peerId: string, msPerLink: number = PROBE_MS_PER_LINK): LinkCounters | undefined {
    const now = performance.now();
    if (this.#links === undefined || now - this.#links.at > this.#links.counters.size * msPerLink)
      this.#links = { at: now, counters: this.#options.within(() => new LinkReading()) };
    return this.#links.counters.get(vxlanName(peerId));
  }
}
