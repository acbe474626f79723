import type net from "node:net";
import { PROTOCOLS } from "@arctic/core/match";
import type { IpAddress } from "../../addresses/cidr.ts";
import { forbiddenKindOf } from "../../addresses/forbidden-addresses.ts";
import { decide, type Verdict } from "../../contract/decide.ts";
import { atOtherSites, atThisSite, RouteTable } from "../../contract/route-table.ts";
import { type PacketLog, receivePackets } from "../../linux/netlink/packet-log.ts";
import { connectedListener } from "../../planning/names.ts";
import { NO_PLAN, type PegasusPlan, type PegasusService, type ServiceEnd } from "../contract.ts";
import type { Flow } from "../flows/flow.ts";
import { formatEndpoint, type OpenRequest, type ResetCode } from "../flows/frame.ts";
import type { Mux } from "../flows/mux.ts";
import * as TIMERS from "../flows/timers.ts";
import type { FlowLog } from "../metrics/flow-log.ts";
import { type FlowMetrics, outcomeOf } from "../metrics/flow-metrics.ts";
import type { PeerLinks } from "../peers/peer-links.ts";
import type { Limiter } from "../splice/limiter.ts";
import { Splice } from "../splice/splice.ts";
import { openCaptureServers, type Take } from "./capture-server.ts";
import { ConnectFirst } from "./connect-first.ts";
import { factsOf } from "./flow-filter.ts";
import { FTP_PORT, mappingFtp, refusingActiveFtp } from "./ftp.ts";
import { LoopDetector } from "./loop-detector.ts";
import type { Opening } from "./syn-packet.ts";

/**
 * Accepts the connections that the kernel captured, finds their service, and sends them over a link to the service's
 * peer.
 */

export interface EntryOptions {
  /** The loopback port that receives the connections that match a route. */
  readonly capturePort: number;
  /** Receives the first packets of connections. Without it, clients are accepted before the exit has connected. */
  readonly packetLog: PacketLog | undefined;
  /** Whether it is in the inner namespace, so that the host has forwarded the clients' packets and counted a hop. */
  readonly hasInnerNamespace: boolean;
  readonly metrics: FlowMetrics;
  /** Absent if connections are not logged. */
  readonly flowLog: FlowLog | undefined;
  linksOf(peerId: string): PeerLinks | undefined;
  limitOf(service: ServiceEnd): Limiter;
}

interface EntryFlow {
  readonly service: PegasusService;
  readonly request: OpenRequest;
  /** Whether the exit has connected to the destination. */
  isConnected: boolean;
  /** Resets the client, even if the flow still waits for a link. */
  reset(code: ResetCode): void;
}

const LOOPBACK = ["127.0.0.1", "::1"] as const;

export class Entry {
  readonly #options: EntryOptions;
  readonly #serversByPort = new Map<number, readonly net.Server[]>();
  readonly #flows = new Set<EntryFlow>();
  #servicesByPort = new Map<number, PegasusService>();
  #isStopped = false;
  #table = new RouteTable(NO_PLAN);
  #host = factsOf(NO_PLAN);
  /** The timers of services whose exits are down. */
  readonly #downTimers = new Map<string, NodeJS.Timeout>();

  readonly #connectFirst: ConnectFirst;
  readonly #loops = new LoopDetector();

  constructor(options: EntryOptions) {
    this.#options = options;
    const { metrics } = options;
    this.#connectFirst = new ConnectFirst({
      servicesFor: (packet, port) => {
        const services = this.#servicesFor(packet, port);
        return typeof services === "string" ? [] : services.filter(({ refuse }) => refuse === undefined);
      },
      requestFor: (service, packet, port) => this.#requestFor(service, packet, port),
      findMux: (service, take) => this.#findMux(service, take),
      splice: (socket, service, pending) => pending.replayTo(this.#splice(socket, service, pending.flow).handler),
      looped: (service, { destination }) => metrics.reportLoop(service, formatEndpoint(destination)),
      failed: (service, request, code, afterMs) => {
        metrics.countConnect(service, outcomeOf(code));
        if (code !== "cancelled") metrics.refuse(service, `${formatEndpoint(request.destination)}: ${REASONS[code]}`);
        options.flowLog?.addRefused(request, code, afterMs);
      },
    });
  }

  /** Starts to take connections whose exit connects first. */
  async start(): Promise<void> {
    const { packetLog: log, capturePort } = this.#options;
    if (log === undefined) return;
    await this.#openServers(capturePort, Object.values(connectedListener(log.group)), (socket, opening) =>
      this.#connectFirst.take(socket, opening),
    );
    receivePackets(log.fd, (packet) => this.#connectFirst.receive(packet));
  }

  get flowCount(): number {
    return this.#flows.size;
  }

  /**
   * Applies a plan. Resets the flows of services that were removed, refuse their flows, or have a new peer or
   * transparency, and the flows that no access rule allows any more.
   */
  async apply(plan: PegasusPlan): Promise<void> {
    const before = this.#table;
    this.#table = new RouteTable(plan);
    this.#host = factsOf(plan);
    const services = this.#table.legsBy("entry");
    this.#servicesByPort = new Map(
      services.flatMap((service) => {
        const port = service.interface?.capturePort;
        return port === undefined ? [] : [[port, service] as const];
      }),
    );
    this.#resetStale(services, before);
    this.#failOver(services);
    // Without a service, a connection belongs to another process on this port.
    const ports = services.length === 0 ? [] : [this.#options.capturePort, ...this.#servicesByPort.keys()];
    if (!this.#isStopped) await this.#listenOn(new Set(ports));
  }

  stopListening(): void {
    this.#isStopped = true;
    for (const server of [...this.#serversByPort.values()].flat()) server.close();
    this.#serversByPort.clear();
  }

  resetAll(code: ResetCode): void {
    for (const timer of this.#downTimers.values()) clearInterval(timer);
    for (const flow of [...this.#flows]) flow.reset(code);
  }

  /** Resets the flows of exits that are down if another exit works: unconnected flows at once, the others later. */
  #failOver(services: readonly PegasusService[]): void {
    const down = services.filter(({ isOut }) => isOut === true);
    const downIds = new Set(down.map(({ serviceId }) => serviceId));
    for (const [serviceId, timer] of this.#downTimers) {
      if (downIds.has(serviceId)) continue;
      clearInterval(timer);
      this.#downTimers.delete(serviceId);
    }
    for (const service of down) {
      const { serviceId } = service;
      if (this.#downTimers.has(serviceId)) continue;
      this.#connectFirst.failOver(serviceId);
      this.#resetIfRerouted(serviceId, ({ isConnected }) => !isConnected);
      this.#downTimers.set(
        serviceId,
        setInterval(() => this.#resetUnlessRecovered(service), TIMERS.exitDownGraceMs - TIMERS.exitPingMs).unref(),
      );
    }
  }

  /** Pings the exit first: a recovered exit still counts as down for a few seconds, but it keeps its flows. */
  #resetUnlessRecovered({ serviceId, peerId }: PegasusService): void {
    const askedAt = performance.now();
    this.#options.linksOf(peerId)?.session?.mux.ping();
    setTimeout(() => {
      const session = this.#options.linksOf(peerId)?.session;
      const isBack =
        session !== undefined && session.receivedAt > askedAt && !session.lostServiceIds.includes(serviceId);
      if (!isBack && this.#downTimers.has(serviceId)) this.#resetIfRerouted(serviceId, () => true);
    }, TIMERS.exitPingMs).unref();
  }

  #resetIfRerouted(serviceId: string, isDue: (flow: EntryFlow) => boolean): void {
    for (const flow of [...this.#flows]) {
      if (flow.service.serviceId !== serviceId || flow.request.byInterface || !isDue(flow)) continue;
      const verdict = this.#decide(flow.request, atThisSite(this.#table, flow.request.source.address));
      if (verdict.type === "carried" && verdict.legs[0].isOut !== true) flow.reset("link_lost");
    }
  }

  #resetStale(services: readonly PegasusService[], before: RouteTable): void {
    const servicesById = new Map(services.map((service) => [service.serviceId, service]));
    for (const flow of [...this.#flows]) {
      const now = servicesById.get(flow.service.serviceId);
      const { source, destination } = flow.request;
      const traffic = { source: source.address, destination: destination.address, port: destination.port };
      const isUnchanged =
        now?.peerId === flow.service.peerId &&
        now.refuse === undefined &&
        (!now.byRules || this.#table.rulesFor({ ...traffic, protocol: PROTOCOLS.tcp }).length > 0) &&
        atThisSite(before, source.address).value === atThisSite(this.#table, source.address).value &&
        now.fullyTransparent === flow.service.fullyTransparent;
      if (!isUnchanged) flow.reset("cancelled");
    }
  }

  async #listenOn(ports: ReadonlySet<number>): Promise<void> {
    for (const [port, servers] of this.#serversByPort) {
      if (ports.has(port)) continue;
      for (const server of servers) server.close();
      this.#serversByPort.delete(port);
    }
    for (const port of ports) {
      if (this.#serversByPort.has(port)) continue;
      const take = (socket: net.Socket, opening: Opening) => this.#take(socket, opening, port);
      this.#serversByPort.set(port, await this.#openServers(port, LOOPBACK, take));
    }
  }

  #openServers(port: number, addresses: readonly string[], take: Take): Promise<net.Server[]> {
    return openCaptureServers(port, addresses, take, (reason) => this.#options.metrics.refuseUnmatched(reason));
  }

  #take(socket: net.Socket, opening: Opening, port: number): void {
    const { source, destination } = opening;
    const services = this.#servicesFor(opening, port);
    const { metrics } = this.#options;
    const service = typeof services === "string" ? undefined : services[0];
    if (service === undefined) {
      metrics.refuseUnmatched(`${formatEndpoint(source)} to ${formatEndpoint(destination)}: ${services}`);
      socket.resetAndDestroy();
      return;
    }
    if (service.refuse !== undefined) {
      metrics.refuse(service, service.refuse);
      metrics.countConnect(service, "not_carried");
      socket.resetAndDestroy();
      return;
    }
    const waiting: EntryFlow = {
      service,
      request: this.#requestFor(service, opening, port),
      isConnected: false,
      reset: () => {
        if (!this.#flows.delete(waiting)) return;
        metrics.countConnect(service, "not_carried");
        socket.resetAndDestroy();
      },
    };
    this.#flows.add(waiting);
    this.#findMux(service, (mux, reason) => {
      if (!this.#flows.has(waiting)) return;
      if (mux === undefined) {
        metrics.refuse(service, reason);
        waiting.reset("link_lost");
        return;
      }
      this.#flows.delete(waiting);
      this.#splice(socket, service, mux.open(waiting.request));
    });
  }

  #requestFor(service: PegasusService, { source: client, destination, header }: Opening, port: number): OpenRequest {
    const { serviceId, fullyTransparent: transparent } = service;
    const isMapping = this.#table.mappingLegs.has(service);
    const source = isMapping ? { ...client, address: atOtherSites(this.#table, client.address) } : client;
    const { capturePort, hasInnerNamespace, metrics } = this.#options;
    const request = { serviceId, source, destination, transparent, byInterface: port !== capturePort };
    if (header === undefined) return request;
    if (this.#loops.isLastRound(destination, header.hopLimit, performance.now()))
      metrics.reportLoop(service, formatEndpoint(destination));
    return { ...request, dscp: header.dscp, hopLimit: Math.max(1, header.hopLimit - (hasInnerNamespace ? 0 : 1)) };
  }

  /** Returns the services in the order to use them, or the reason why there is none. */
  #servicesFor(opening: Opening, port: number): readonly PegasusService[] | string {
    // Traffic to loopback is not captured, so a process on this host has connected to the port itself.
    if (forbiddenKindOf(opening.destination.address) === "loopback")
      return "a process on this host connected to the capture port itself";
    if (port !== this.#options.capturePort) {
      const service = this.#servicesByPort.get(port);
      return service === undefined ? "its service was removed" : [service];
    }
    const verdict = this.#decide(opening, opening.source.address);
    if (verdict.type !== "carried") return verdict.leg?.refuse === undefined ? verdict.reason : [verdict.leg];
    const services = verdict.legs;
    // The first exit is the best one, unless it has just lost its link.
    const isLinked = ({ refuse, peerId }: PegasusService) =>
      refuse === undefined && this.#options.linksOf(peerId)?.mux !== undefined;
    return [...services.filter(isLinked), ...services.filter((service) => !isLinked(service))];
  }

  #decide({ destination: { address, port } }: Opening, source: IpAddress): Verdict {
    return decide(this.#table, { source, destination: address, protocol: PROTOCOLS.tcp, port }, this.#host);
  }

  /** Calls `take` once: at once if a link is up, or when one is, or after some seconds with the reason why none is. */
  #findMux(service: PegasusService, take: (mux: Mux | undefined, reason: string) => void): void {
    const links = this.#options.linksOf(service.peerId);
    if (links === undefined) take(undefined, `${service.peerId} is not in the plan or does not run Pegasus`);
    else if (links.mux !== undefined) take(links.mux, "");
    else
      links.whenUp(TIMERS.clientLinkWaitMs, (mux) =>
        take(mux, `no link to ${service.peerId}: ${links.lastError ?? "it left"}`),
      );
  }

  #splice(socket: net.Socket, service: PegasusService, open: Flow<OpenRequest>): Splice {
    const { request } = open;
    const watcher = this.#options.metrics.countFlow(service, {
      connected: () => {
        flow.isConnected = true;
      },
      finished: (reason) => {
        this.#flows.delete(flow);
        if (reason !== undefined && reason !== "cancelled") {
          this.#options.metrics.refuse(service, `${formatEndpoint(request.destination)}: ${REASONS[reason]}`);
        }
      },
    });
    const splice = new Splice({
      end: { type: "accepted", socket },
      flow: request.destination.port === FTP_PORT ? this.#asFtp(open) : open,
      limit: this.#options.limitOf(service),
      watcher: this.#options.flowLog?.watched(request, watcher) ?? watcher,
    });
    const flow: EntryFlow = { service, request, isConnected: false, reset: (code) => splice.reset(code) };
    this.#flows.add(flow);
    return splice;
  }

  /** Active FTP needs a route from the server to the client. */
  #asFtp(flow: Flow<OpenRequest>): Flow {
    const [client, server] = [flow.request.source.address, flow.request.destination.address];
    const hasReturnRoute = this.#table.matcher("exit")({ source: server, destination: client }).length > 0;
    return hasReturnRoute ? mappingFtp(flow, atThisSite(this.#table, client), client) : refusingActiveFtp(flow);
  }
}

const REASONS: Readonly<Record<Exclude<ResetCode, "cancelled">, string>> = {
  connect_refused: "the destination refused the connection",
  connect_unreachable: "the exit has no route to the destination",
  connect_timeout: "the destination did not answer the exit in time",
  connect_failed: "the exit could not connect to the destination",
  not_admitted: "the exit did not admit the flow; its counters give the reason",
  overloaded: "too much data waits for slow readers",
  stopping: "the exit is stopping",
  link_lost: "the session with the exit was lost",
};
