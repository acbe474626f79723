import { type Cidr, formatAddress, type IpAddress, isInCidr, parseCidr } from "../../addresses/cidr.ts";
import { forbiddenKindOf } from "../../addresses/forbidden-addresses.ts";
import type { PegasusPlan, PegasusService } from "../contract.ts";
import type { OpenRequest } from "../flows/frame.ts";
import type { HostAddresses } from "./host-addresses.ts";

/** The state that the exit needs to admit or deny a flow. */
export interface AdmissionContext {
  readonly plan: PegasusPlan;
  /** Fingerprint of the certificate that the peer proved on the link. */
  readonly linkFingerprint: string;
  readonly host: HostAddresses;
}

export type Admission =
  | { readonly type: "admitted"; readonly service: PegasusService }
  /**
   * `service` is set if the plan has it as an exit, so that the refusal can be counted. `reason` is text for people.
   */
  | { readonly type: "denied"; readonly service?: PegasusService; readonly reason: string };

/**
 * Decides whether this exit admits a flow. The plan must contain the service for the peer that sent the flow, and the
 * service must cover the source and the destination. Special addresses and this host's own addresses are denied, unless
 * the host's owner allows the latter. The owner's restrictions apply too.
 */
export function admit(request: OpenRequest, context: AdmissionContext): Admission {
  const service = exitsOf(context.plan).get(request.serviceId);
  if (service === undefined) return { type: "denied", reason: `service ${request.serviceId} does not end here` };
  const reason = objectionTo(request, service, context);
  return reason === undefined ? { type: "admitted", service } : { type: "denied", service, reason };
}

function objectionTo(request: OpenRequest, service: PegasusService, context: AdmissionContext): string | undefined {
  const peer = context.plan.peers.find(({ peerId }) => peerId === service.peerId);
  if (peer?.tlsFingerprint !== context.linkFingerprint) return `the flow did not come from ${service.peerId}`;
  if (service.refuse !== undefined) return service.refuse;
  if (request.transparent !== service.fullyTransparent) {
    return `the entry and the exit differ about whether ${service.serviceId} is transparent`;
  }
  const { source, destination } = request;
  if (source.address.family !== destination.address.family) return "source and destination belong to two families";
  return (
    coverageObjection(request, service) ??
    placeObjection("source", source.address, context) ??
    placeObjection("destination", destination.address, context, destination.port) ??
    policyObjection(request, context)
  );
}

/**
 * Applies exit_sources and exit_allow of the host's owner. Without exit_sources, a transparent flow may not use an
 * address from this host's own networks.
 */
function policyObjection(request: OpenRequest, context: AdmissionContext): string | undefined {
  const { source, destination, transparent } = request;
  const { sources = [], allow = [] } = context.plan.exitPolicy ?? {};
  if (sources.length > 0 && !sources.some((cidr) => isIn(cidr, source.address))) {
    return `this host's exit_sources does not name ${formatAddress(source.address)}`;
  }
  if (sources.length === 0 && transparent && context.host.isNeighbour(source.address)) {
    return `${formatAddress(source.address)} lies in a network of this host, and exit_sources does not name it`;
  }
  // If the destination is this host, exit_allow_host has already allowed it.
  const isAllowed =
    allow.length === 0 ||
    context.host.isHostAddress(destination.address) ||
    allow.some((cidr) => isIn(cidr, destination.address));
  return isAllowed ? undefined : `this host's exit_allow does not name ${formatAddress(destination.address)}`;
}

/** Checks that the service covers the source and the destination. */
function coverageObjection(request: OpenRequest, service: PegasusService): string | undefined {
  const { source, destination } = request;
  if (request.byInterface) return interfaceObjection(source.address, service);
  const hasRoute = coverageOf(service).some(
    (route) => covers(route.source, source.address) && covers(route.destination, destination.address),
  );
  if (hasRoute) return undefined;
  return `no route of ${service.serviceId} leads from ${formatAddress(source.address)} to ${formatAddress(destination.address)}`;
}

function interfaceObjection(source: IpAddress, service: PegasusService): string | undefined {
  if (service.interface === undefined) return `${service.serviceId} has no interface of its own`;
  const { networks } = service.interface;
  if (networks.length === 0 || networks.some((network) => isIn(network, source))) return undefined;
  return `${formatAddress(source)} is in no network of the interface of ${service.serviceId}`;
}

/** One side of a route. A missing CIDR covers every address. */
type Side = Cidr | "any";
/** A route that covers something, with its CIDRs parsed. */
interface Coverage {
  readonly source: Side;
  readonly destination: Side;
}

/** Plans and services are immutable, so what is derived from them is cached. */
const exitsByPlan = new WeakMap<PegasusPlan, ReadonlyMap<string, PegasusService>>();
const coverageByService = new WeakMap<PegasusService, readonly Coverage[]>();

function exitsOf(plan: PegasusPlan): ReadonlyMap<string, PegasusService> {
  const found = exitsByPlan.get(plan);
  if (found !== undefined) return found;
  const exits = plan.services.filter(({ role }) => role === "exit");
  const fresh = new Map(exits.map((service) => [service.serviceId, service]));
  exitsByPlan.set(plan, fresh);
  return fresh;
}

function coverageOf(service: PegasusService): readonly Coverage[] {
  const found = coverageByService.get(service);
  if (found !== undefined) return found;
  const fresh = service.routes.flatMap(({ source_cidr, dest_cidr }) => {
    const [source, destination] = [sideOf(source_cidr), sideOf(dest_cidr)];
    // A route with a malformed CIDR, or without any CIDR, covers nothing.
    if (source === undefined || destination === undefined) return [];
    return source === "any" && destination === "any" ? [] : [{ source, destination }];
  });
  coverageByService.set(service, fresh);
  return fresh;
}

const sideOf = (cidr: string | undefined): Side | undefined => (cidr === undefined ? "any" : parseCidr(cidr));

const covers = (side: Side, address: IpAddress): boolean => side === "any" || isInCidr(side, address);

/** A missing CIDR covers every address; a malformed one covers none. */
function isIn(cidr: string | undefined, address: IpAddress): boolean {
  if (cidr === undefined) return true;
  const parsed = parseCidr(cidr);
  return parsed !== undefined && isInCidr(parsed, address);
}

function placeObjection(
  side: "source" | "destination",
  address: IpAddress,
  context: AdmissionContext,
  port?: number,
): string | undefined {
  const kind = forbiddenKindOf(address);
  if (kind !== undefined) return `the ${side} ${formatAddress(address)} is ${kind}`;
  if (!context.host.isHostAddress(address)) return undefined;
  if (port !== undefined && isHostAllowed(address, port, context)) return undefined;
  const isClusterPort = port !== undefined && context.plan.clusterPorts.includes(port);
  return `the ${side} ${formatAddress(address)} is this host itself${isClusterPort ? `, port ${port} the cluster's own` : ""}`;
}

/** Whether exit_allow_host allows this address of the host and this TCP port. */
function isHostAllowed(address: IpAddress, port: number, { plan }: AdmissionContext): boolean {
  return (plan.exitPolicy?.allowHost ?? []).some(
    (lifted) =>
      isIn(lifted.cidr, address) &&
      (lifted.protocol === undefined || lifted.protocol === "tcp") &&
      (lifted.port === undefined || lifted.port === port),
  );
}
