import type { IpAddress } from "../../base/addresses/cidr.ts";
import { type LoggedPacket, type PacketLog, receivePackets } from "../../base/linux/netlink/packet-log.ts";
import { EXCESS_LOG_PREFIX } from "../../plan/contract/excess.ts";
import { connectedListener } from "../../plan/desired/names.ts";
import { ABANDONED_LOG_PREFIX } from "../../plan/nftables/pegasus-chains.ts";
import { NO_PLAN, type PegasusPlan, type PegasusService, type ServiceEnd } from "../contract.ts";
import type { Flow } from "../flows/flow.ts";
import { MAX_FLOWS, type Mux } from "../flows/mux.ts";
import * as TIMERS from "../flows/timers.ts";
import { formatEndpoint, type OpenRequest, type ResetCode } from "../frames/frame.ts";
import { systemClock } from "../link/system-network.ts";
import type { EndpointWatch } from "../liveness/endpoint-watch.ts";
import { FreshEvidence } from "../liveness/fresh-evidence.ts";
import type { HalfOpenResets } from "../liveness/half-open-resets.ts";
import type { FlowLog } from "../metrics/flow-log.ts";
import { type FlowMetrics, outcomeOf } from "../metrics/flow-metrics.ts";
import { watchAcceptQueue } from "../shares/accept-queue.ts";
import type { FairShares, RoomAtPeer } from "../shares/fair-shares.ts";
import { resetSocket } from "../splice/lan-socket.ts";
import type { Limiter } from "../splice/limiter.ts";
import { reportEnds } from "../splice/poller.ts";
import { Splice } from "../splice/splice.ts";
import { CaptureServers, type Take } from "./capture-server.ts";
import { ConnectFirst, type NoLink } from "./connect-first.ts";
import { EntryRoutes, type EntryRoutesOptions } from "./entry-routes.ts";
import { Failover } from "./failover.ts";
import { FTP_PORT } from "./ftp.ts";
import { renewEvidence, revokeEvidence } from "./kernel-signals.ts";
import { LoopDetector } from "./loop-detector.ts";
import { type Opening, readFirstPacket } from "./syn-packet.ts";

/**
 * Accepts the connections that the kernel captured, finds their service, and sends them over a link to the service's
 * peer.
 */

export interface EntryOptions extends EntryRoutesOptions {
  /** Delivers the SYNs of new connections. Without it, clients are accepted before the exit has connected. */
  readonly packetLog: PacketLog | undefined;
  readonly metrics: FlowMetrics;
  readonly shares: FairShares;
  readonly endpoints: EndpointWatch<number>;
  readonly halfOpen: HalfOpenResets;
  /** Absent if connections are not logged. */
  readonly flowLog: FlowLog | undefined;
  limitOf(service: ServiceEnd): Limiter;
  /** Called for each new client, with the peer whose links the client needs. */
  onClientWaits?(peerId: string): void;
}

interface EntryFlow {
  readonly service: PegasusService;
  readonly request: OpenRequest;
  /** The client's address at this site. The request may have a mapped address instead. */
  readonly client: IpAddress;
  /** Absent while the connection waits for a link. */
  readonly open?: Flow;
  /** Whether the exit has connected to the destination. */
  isConnected: boolean;
  /** Resets the client, even if the flow still waits for a link. */
  reset(code: ResetCode): void;
}

const LOOPBACK = ["127.0.0.1", "::1"];

export class Entry {
  readonly #options: EntryOptions;
  readonly #servers: CaptureServers;
  /** The listeners for the connections whose exit has connected first. */
  readonly #connectedServers: CaptureServers;
  readonly #flows = new Set<EntryFlow>();
  #routes: EntryRoutes;
  readonly #failover: Failover;
  readonly #connectFirst: ConnectFirst;
  readonly #evidence: FreshEvidence;
  readonly #loops = new LoopDetector();

  constructor(options: EntryOptions) {
    this.#options = options;
    const { metrics, shares, packetLog } = options;
    this.#routes = new EntryRoutes(NO_PLAN, options);
    const serversAt = (addresses: readonly string[], take: Take): CaptureServers =>
      new CaptureServers(
        addresses,
        take,
        (reason) => metrics.refuseUnmatched(reason),
        (fd) => watchAcceptQueue(fd, shares),
      );
    this.#servers = serversAt(LOOPBACK, (fd, opening, port) => this.#take(fd, opening, port));
    this.#connectedServers = serversAt(
      packetLog === undefined ? [] : Object.values(connectedListener(packetLog.group)),
      (fd, opening, port) => {
        // A retired worker may have made the attempt, and reinjected its SYN after the kernel's rules had changed.
        if (!this.#connectFirst.take(fd, opening))
          this.#takeUnannounced(fd, opening, this.#routes.portOfReinjected(opening, port));
      },
    );
    this.#failover = new Failover({
      linksOf: (peerId) => options.linksOf(peerId),
      onDown: (serviceId) => {
        this.#connectFirst.failOver(serviceId);
        this.#resetIfRerouted(serviceId, ({ isConnected }) => !isConnected);
      },
      onStillDown: (serviceId) => this.#resetIfRerouted(serviceId, () => true),
    });
    this.#evidence = new FreshEvidence({
      clock: systemClock,
      isLinked: (peerId) => options.linksOf(peerId)?.mux !== undefined,
      renew: renewEvidence,
      revoke: revokeEvidence,
    });
    this.#connectFirst = new ConnectFirst({
      shares,
      roomAt: (service) => this.#roomAt(service),
      servicesFor: (packet, port) => {
        const services = this.#routes.servicesFor(packet, port);
        return typeof services === "string" ? [] : services.filter(({ refuse }) => refuse === undefined);
      },
      requestFor: (service, packet, port) => this.#requestFor(service, packet, port),
      findMux: (service, take) => this.#findMux(service, take),
      open: (fd, service, request) => this.#open(fd, service, request),
      splice: (fd, service, pending) => pending.replayTo(this.#splice(fd, service, pending.flow)),
      looped: (service, { destination }) => metrics.reportLoop(service, formatEndpoint(destination)),
      connected: (service, { destination }, mark) => this.#evidence.connectedFirst(service, destination, mark),
      failed: (service, request, code, afterMs) => {
        if (code !== "cancelled") this.#evidence.failed(service, request.destination, false);
        metrics.countConnect(service, outcomeOf(code));
        if (code !== "cancelled") metrics.refuse(service, `${formatEndpoint(request.destination)}: ${REASONS[code]}`);
        options.flowLog?.addRefused(request, code, afterMs);
      },
    });
  }

  /** Starts handling the connections whose exit connects first. Call it after the first `apply`. */
  start(): void {
    const { packetLog: log } = this.#options;
    if (log === undefined) return;
    receivePackets(log.fd, (packet) => {
      if (packet.prefix === EXCESS_LOG_PREFIX) this.#takeExcessSample(packet);
      else if (packet.prefix === ABANDONED_LOG_PREFIX) this.#connectFirst.receiveReset(packet);
      else {
        // The client's previous connection may still wait to be accepted.
        this.#servers.acceptNow();
        this.#acceptConnected();
        this.#connectFirst.receive(packet);
      }
    });
  }

  /** The client of each flow, and the flow's bytes that are buffered in this worker. */
  *waitingBytes(): Generator<{ readonly client: IpAddress; readonly bytes: number }> {
    for (const { client, open } of this.#flows) yield { client, bytes: open?.waitingBytes ?? 0 };
  }

  /** Whether a client waits for the answer to its SYN. */
  get hasAttempts(): boolean {
    return this.#connectFirst.hasPending;
  }

  get flowCount(): number {
    return this.#flows.size;
  }

  /**
   * Applies a plan. Resets the flows of a service that was removed, now refuses flows, or has changed its peer or
   * transparency. Also resets the flows that no access rule allows any more.
   */
  async apply(plan: PegasusPlan): Promise<void> {
    const before = this.#routes;
    this.#routes = new EntryRoutes(plan, this.#options);
    for (const flow of [...this.#flows])
      if (!this.#routes.stillCarries(flow.service, flow.request, before)) flow.reset("cancelled");
    this.#failover.apply(this.#routes.services);
    await this.#connectedServers.listenOn(new Set([this.#options.capturePort, ...this.#routes.ports]));
    await this.#servers.listenOn(this.#routes.ports);
  }

  /** Resets the client of a connection that an exit has lost, if this host no longer has the connection either. */
  abort(request: OpenRequest, peerId: string): void {
    const client = this.#routes.clientOfCarried(request, peerId);
    if (client !== undefined) this.#options.halfOpen.add({ source: request.destination, destination: client, mark: 0 });
  }

  stopListening(): void {
    this.#connectFirst.abandonUnanswered();
    this.#servers.stop();
  }

  resetAll(code: ResetCode): void {
    this.#failover.stop();
    for (const flow of [...this.#flows]) flow.reset(code);
  }

  /** Resets the flows of an exit that is down, if another exit works. */
  #resetIfRerouted(serviceId: string, isDue: (flow: EntryFlow) => boolean): void {
    for (const flow of [...this.#flows]) {
      if (flow.service.serviceId !== serviceId || flow.request.byInterface || !isDue(flow)) continue;
      if (this.#routes.hasWorkingExit(flow.request)) flow.reset("link_lost");
    }
  }

  /** Reports the client of a SYN that the kernel has diverted into the tunnel. */
  #takeExcessSample({ bytes }: LoggedPacket): void {
    const packet = readFirstPacket(bytes);
    if (packet !== undefined) this.#options.shares.report(packet.source.address, "rate");
  }

  #roomAt({ peerId }: PegasusService): RoomAtPeer {
    return () => MAX_FLOWS - (this.#options.linksOf(peerId)?.mux?.flowCount ?? 0);
  }

  #acceptConnected(): void {
    if (this.#connectFirst.hasPending) this.#connectedServers.acceptNow();
  }

  #take(fd: number, opening: Opening, port: number): void {
    this.#acceptConnected();
    if (!this.#connectFirst.take(fd, opening)) this.#takeUnannounced(fd, opening, port);
  }

  /** Carries or refuses a connection for which this worker has no attempt. */
  #takeUnannounced(fd: number, opening: Opening, port: number): void {
    const { source, destination } = opening;
    const services = this.#routes.servicesFor(opening, port);
    const { metrics } = this.#options;
    const service = typeof services === "string" ? undefined : services[0];
    if (service === undefined) {
      metrics.refuseUnmatched(`${formatEndpoint(source)} to ${formatEndpoint(destination)}: ${services}`);
      resetSocket(fd);
      return;
    }
    const client = source.address;
    if (service.refuse !== undefined || !this.#options.shares.admitsConnection(client, this.#roomAt(service))) {
      metrics.refuse(service, service.refuse ?? `${formatEndpoint(source)} exceeds its share of connections`);
      metrics.countConnect(service, "not_carried");
      resetSocket(fd);
      return;
    }
    this.#open(fd, service, this.#requestFor(service, opening, port));
  }

  /** Opens the flow of an accepted connection. Like any open connection, it outlasts an outage of the path. */
  #open(fd: number, service: PegasusService, request: OpenRequest): void {
    const mux = this.#options.linksOf(service.peerId)?.mux;
    if (mux === undefined) this.#openOnceLinked(fd, service, request);
    else {
      this.#options.onClientWaits?.(service.peerId);
      reportEnds();
      this.#splice(fd, service, mux.open(request));
    }
  }

  #openOnceLinked(fd: number, service: PegasusService, request: OpenRequest): void {
    const { metrics, shares } = this.#options;
    const client = this.#routes.clientOf(service, request);
    const stopWaiting = (): void => {
      this.#flows.delete(waiting);
      shares.count(client, "descriptors", -1);
    };
    const reset = (): void => {
      if (!this.#flows.has(waiting)) return;
      stopWaiting();
      metrics.countConnect(service, "not_carried");
      resetSocket(fd);
    };
    const waiting: EntryFlow = { service, request, client, isConnected: false, reset };
    const take = (found: Mux | NoLink): void => {
      if (!this.#flows.has(waiting)) return;
      if (!("reason" in found)) {
        stopWaiting();
        this.#splice(fd, service, found.open(request));
      } else if (found.mayReturnSoon && this.#options.linksOf(service.peerId) !== undefined)
        this.#findMux(service, take);
      else {
        metrics.refuse(service, found.reason);
        reset();
      }
    };
    this.#flows.add(waiting);
    shares.count(client, "descriptors", 1);
    this.#findMux(service, take);
  }

  #requestFor(service: PegasusService, opening: Opening, port: number): OpenRequest {
    const { destination, header } = opening;
    if (header !== undefined && this.#loops.isLastRound(destination, header.hopLimit, performance.now()))
      this.#options.metrics.reportLoop(service, formatEndpoint(destination));
    return this.#routes.requestFor(service, opening, port);
  }

  /**
   * Calls `take` exactly once: immediately if a link is up, or when a link comes up, or after a few seconds with the
   * reason why there is no link. The ends of earlier connections are announced first, so that they precede a new flow.
   */
  #findMux({ peerId }: PegasusService, take: (found: Mux | NoLink) => void): void {
    const links = this.#options.linksOf(peerId);
    this.#options.onClientWaits?.(peerId);
    if (links === undefined) {
      // The next data plane gets the client's repeated SYN.
      const mayReturnSoon = this.#servers.isStopped;
      take({ reason: `${peerId} is not in the plan or does not run Pegasus`, mayReturnSoon });
      return;
    }
    const answer = (mux: Mux | undefined): void => {
      reportEnds();
      take(
        mux ?? { reason: `no link to ${peerId}: ${links.lastError ?? "it left"}`, mayReturnSoon: links.mayReturnSoon },
      );
    };
    if (links.mux === undefined) links.whenUp(TIMERS.clientLinkWaitMs, answer);
    else answer(links.mux);
  }

  #splice(fd: number, service: PegasusService, open: Flow<OpenRequest>): Splice {
    const { request } = open;
    const { shares } = this.#options;
    const client = this.#routes.clientOf(service, request);
    shares.count(client, "descriptors", 1);
    const watcher = this.#options.metrics.countFlow(service, {
      connected: () => {
        flow.isConnected = true;
        this.#evidence.connectedLater(service, request.destination);
      },
      finished: (reason) => {
        this.#flows.delete(flow);
        shares.count(client, "descriptors", -1);
        if (reason === "overloaded" && !flow.isConnected) shares.refusedByExit(client);
        if (reason !== undefined && reason !== "cancelled") {
          if (!flow.isConnected) this.#evidence.failed(service, request.destination, true);
          this.#options.metrics.refuse(service, `${formatEndpoint(request.destination)}: ${REASONS[reason]}`);
        }
      },
    });
    const splice = new Splice({
      end: { type: "accepted", fd },
      flow: request.destination.port === FTP_PORT ? this.#routes.asFtp(open) : open,
      limit: this.#options.limitOf(service),
      endpoint: { watch: this.#options.endpoints, host: request.source.address.value },
      watcher: this.#options.flowLog?.watched(request, watcher) ?? watcher,
    });
    const flow: EntryFlow = {
      service,
      request,
      client,
      open,
      isConnected: false,
      reset: (code) => splice.resetBoth(code),
    };
    this.#flows.add(flow);
    return splice;
  }
}

const REASONS: Readonly<Record<Exclude<ResetCode, "cancelled">, string>> = {
  connect_refused: "the destination refused the connection",
  connect_unreachable: "the exit has no route to the destination",
  connect_timeout: "the destination did not answer the exit in time",
  connect_failed: "the exit could not connect to the destination",
  not_admitted: "the exit did not admit the flow; its counters give the reason",
  overloaded: "the client exceeds its share of the exit, or too much data waits for slow readers",
  stopping: "the exit is stopping",
  link_lost: "the session with the exit was lost",
};
