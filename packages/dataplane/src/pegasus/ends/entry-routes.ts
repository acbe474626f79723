import { PROTOCOLS, type Traffic } from "@arctic/core/match";
import type { IpAddress } from "../../base/addresses/cidr.ts";
import { forbiddenKindOf, isLoopback } from "../../base/addresses/forbidden-addresses.ts";
import { beyondLimits, decide, refused, type Verdict } from "../../plan/contract/decide.ts";
import { atOtherSites, atThisSite, RouteTable } from "../../plan/contract/route-table.ts";
import type { PegasusPlan, PegasusService } from "../contract.ts";
import type { Flow } from "../flows/flow.ts";
import type { Endpoint, OpenRequest } from "../frames/frame.ts";
import type { PeerLinks } from "../peers/peer-links.ts";
import { factsOf } from "./flow-filter.ts";
import { mappingFtp, refusingActiveFtp } from "./ftp.ts";
import type { Opening } from "./syn-packet.ts";

export interface EntryRoutesOptions {
  /** The loopback port that receives the connections that match a route. */
  readonly capturePort: number;
  /** Whether the entry is in the inner namespace, so that the host has forwarded the clients' packets and counted a hop. */
  readonly hasInnerNamespace: boolean;
  linksOf(peerId: string): PeerLinks | undefined;
}

/** The entry's decisions under one plan: the service that carries a connection, and the request to send to its exit. */
export class EntryRoutes {
  readonly services: readonly PegasusService[];
  readonly #options: EntryRoutesOptions;
  readonly #table: RouteTable;
  readonly #host: ReturnType<typeof factsOf>;
  readonly #servicesById: ReadonlyMap<string, PegasusService>;
  readonly #servicesByPort = new Map<number, PegasusService>();

  constructor(plan: PegasusPlan, options: EntryRoutesOptions) {
    this.#options = options;
    this.#table = new RouteTable(plan);
    this.#host = factsOf(plan);
    this.services = this.#table.legsBy("entry");
    this.#servicesById = new Map(this.services.map((service) => [service.serviceId, service]));
    for (const service of this.services)
      if (service.interface?.capturePort !== undefined)
        this.#servicesByPort.set(service.interface.capturePort, service);
  }

  /** The ports to listen on. Without a service, a connection to the capture port belongs to another process. */
  get ports(): ReadonlySet<number> {
    return new Set(this.services.length === 0 ? [] : [this.#options.capturePort, ...this.#servicesByPort.keys()]);
  }

  /** Returns the services in the order to use them, or the reason why there is none. */
  servicesFor(opening: Opening, port: number): readonly PegasusService[] | string {
    // Traffic to loopback is not captured, so a process on this host has connected to the port itself.
    if (isLoopback(opening.destination.address)) return "a process on this host connected to the capture port itself";
    if (port !== this.#options.capturePort) {
      const service = this.#servicesByPort.get(port);
      if (service === undefined) return "its service was removed";
      const refusal = beyondLimits(this.#table, service, flowOf(opening, opening.source.address));
      return refusal === undefined ? [service] : refused(refusal).reason;
    }
    const verdict = this.#decide(opening, opening.source.address);
    if (verdict.type !== "carried") return verdict.leg?.refuse === undefined ? verdict.reason : [verdict.leg];
    const services = verdict.legs;
    // Move exits without a link to the end. The first exit is the best, unless it has just lost its link.
    const isLinked = ({ refuse, peerId }: PegasusService) =>
      refuse === undefined && this.#options.linksOf(peerId)?.mux !== undefined;
    return [...services.filter(isLinked), ...services.filter((service) => !isLinked(service))];
  }

  /**
   * Returns the port that has captured a reinjected SYN. The kernel delivers that SYN to its service's port, even if it
   * matched one of the service's routes and never crossed the service's interface.
   */
  portOfReinjected(opening: Opening, port: number): number {
    const service = this.#servicesByPort.get(port);
    const verdict = this.#decide(opening, opening.source.address);
    const isRouted = service !== undefined && verdict.type === "carried" && verdict.legs.includes(service);
    return isRouted ? this.#options.capturePort : port;
  }

  requestFor(service: PegasusService, { source: client, destination, header }: Opening, port: number): OpenRequest {
    const { serviceId, fullyTransparent: transparent } = service;
    const isMapping = this.#table.mappingLegs.has(service);
    const source = isMapping ? { ...client, address: atOtherSites(this.#table, client.address) } : client;
    const { capturePort, hasInnerNamespace } = this.#options;
    const request = { serviceId, source, destination, transparent, byInterface: port !== capturePort };
    if (header === undefined) return request;
    return { ...request, dscp: header.dscp, hopLimit: Math.max(1, header.hopLimit - (hasInnerNamespace ? 0 : 1)) };
  }

  /** Returns the address of a request's client at this site. */
  clientOf(service: PegasusService, { source }: OpenRequest): IpAddress {
    return this.#table.mappingLegs.has(service) ? atThisSite(this.#table, source.address) : source.address;
  }

  /** Whether a flow that opened under an earlier plan may continue. */
  stillCarries(service: PegasusService, { source, destination }: OpenRequest, before: EntryRoutes): boolean {
    const now = this.#servicesById.get(service.serviceId);
    const traffic = { source: source.address, destination: destination.address, port: destination.port };
    return (
      now?.peerId === service.peerId &&
      now.refuse === undefined &&
      this.#table.carriesPort(now, { ...traffic, protocol: PROTOCOLS.tcp }) &&
      atThisSite(before.#table, source.address).value === atThisSite(this.#table, source.address).value &&
      now.fullyTransparent === service.fullyTransparent
    );
  }

  /** Returns the client of a connection that this plan would carry to the peer. Undefined for any other connection. */
  clientOfCarried(request: OpenRequest, peerId: string): Endpoint | undefined {
    const service = this.#servicesById.get(request.serviceId);
    if (service?.peerId !== peerId || service.refuse !== undefined) return undefined;
    const client = { ...request.source, address: this.clientOf(service, request) };
    if (forbiddenKindOf(client.address) !== undefined) return undefined;
    if (request.byInterface) return service.interface === undefined ? undefined : client;
    const verdict = this.#decide(request, client.address);
    return verdict.type === "carried" && verdict.legs.includes(service) ? client : undefined;
  }

  /** Whether the client would reach an exit that is up, if it connected again. */
  hasWorkingExit(request: OpenRequest): boolean {
    const verdict = this.#decide(request, atThisSite(this.#table, request.source.address));
    return verdict.type === "carried" && verdict.legs[0].isOut !== true;
  }

  /** Wraps an FTP control connection. Refuses active FTP unless there is a route from the server to the client. */
  asFtp(flow: Flow<OpenRequest>): Flow {
    const client = flow.request.source.address;
    const server = flow.request.destination.address;
    const hasReturnRoute = this.#table.matcher("exit")({ source: server, destination: client }).length > 0;
    return hasReturnRoute ? mappingFtp(flow, atThisSite(this.#table, client), client) : refusingActiveFtp(flow);
  }

  #decide(opening: Opening, source: IpAddress): Verdict {
    return decide(this.#table, flowOf(opening, source), this.#host);
  }
}

function flowOf({ destination: { address, port } }: Opening, source: IpAddress): Traffic {
  return { source, destination: address, protocol: PROTOCOLS.tcp, port };
}
