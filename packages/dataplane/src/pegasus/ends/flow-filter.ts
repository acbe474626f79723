import { PROTOCOLS } from "@arctic/core/match";
import { formatAddress, type IpAddress, isInCidr, parseCidr } from "../../addresses/cidr.ts";
import { forbiddenKindOf } from "../../addresses/forbidden-addresses.ts";
import { type AccessCheck, createAccessCheck } from "../../contract/access.ts";
import { createMatcher, type Packet, type RouteMatch } from "../../contract/match.ts";
import type { PegasusPlan, PegasusService } from "../contract.ts";
import type { OpenRequest } from "../flows/frame.ts";
import type { HostAddresses } from "./host-addresses.ts";

/**
 * Decides which flows an exit allows. The plan must contain the service for the peer that sent the flow, and the
 * service must cover the source and the destination. If it is filtered, an access rule must allow the flow. Special addresses and this host's own addresses are denied, unless
 * the host's owner allows the latter. The owner's restrictions apply too.
 */

/**
 * @param linkFingerprint of the certificate that the peer proved on the link
 * @param protocol TCP by default. A trace also asks about others.
 */
export type FlowFilter = (request: OpenRequest, linkFingerprint: string, protocol?: number) => Verdict;

type Verdict =
  | { readonly type: "allowed"; readonly service: PegasusService }
  /** `service` is set if the plan has it as an exit, so that the refusal can be counted. `reason` is for people. */
  | { readonly type: "denied"; readonly service?: PegasusService; readonly reason: string };

/** One service that ends here, with the plan and the host. */
interface ExitContext {
  readonly plan: PegasusPlan;
  readonly host: HostAddresses;
  readonly service: PegasusService;
  /** Returns the routes of this service that match. Built at its first flow, because other peers decide how many routes a plan has. */
  match?: (packet: Packet) => readonly RouteMatch<PegasusService>[];
}

export function createFlowFilter(plan: PegasusPlan, host: HostAddresses): FlowFilter {
  const exits = plan.services.filter(({ role }) => role === "exit");
  const allows = createAccessCheck(plan.access);
  const contextsById = new Map<string, ExitContext>(
    exits.map((service) => [service.serviceId, { plan, host, service }]),
  );
  return (request, linkFingerprint, protocol = PROTOCOLS.tcp) => {
    const context = contextsById.get(request.serviceId);
    if (context === undefined) return { type: "denied", reason: `service ${request.serviceId} does not end here` };
    const { service } = context;
    const reason =
      checkFlow(request, linkFingerprint, context) ??
      (service.isFiltered === true ? checkAccess(request, protocol, allows) : undefined);
    return reason === undefined ? { type: "allowed", service } : { type: "denied", service, reason };
  };
}

/** Returns the reason to deny the flow, or undefined. So do the checks below. */
function checkFlow(request: OpenRequest, linkFingerprint: string, context: ExitContext): string | undefined {
  const { service } = context;
  const peer = context.plan.peers.find(({ peerId }) => peerId === service.peerId);
  if (peer?.tlsFingerprint !== linkFingerprint) return `the flow did not come from ${service.peerId}`;
  if (service.refuse !== undefined) return service.refuse;
  if (request.transparent !== service.fullyTransparent) {
    return `the entry and the exit differ about whether ${service.serviceId} is transparent`;
  }
  const { source, destination } = request;
  if (source.address.family !== destination.address.family) return "source and destination belong to two families";
  return (
    checkRoutes(request, context) ??
    checkAddress("source", source.address, context) ??
    checkAddress("destination", destination.address, context, destination.port) ??
    checkExitPolicy(request, context)
  );
}

function checkAccess({ source, destination }: OpenRequest, protocol: number, allows: AccessCheck): string | undefined {
  const { address, port } = destination;
  if (allows({ source: source.address, destination: address, protocol, port })) return undefined;
  return `no access rule lets ${formatAddress(source.address)} reach port ${port} of ${formatAddress(address)}`;
}

/**
 * Applies exit_sources and exit_allow of the host's owner. Without exit_sources, a transparent flow may not use an
 * address from this host's own networks.
 */
function checkExitPolicy(request: OpenRequest, context: ExitContext): string | undefined {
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
function checkRoutes(request: OpenRequest, context: ExitContext): string | undefined {
  const { service } = context;
  const { source, destination } = request;
  if (request.byInterface) return checkInterface(source.address, service);
  context.match ??= createMatcher([service]);
  if (context.match({ source: source.address, destination: destination.address }).length > 0) return undefined;
  return `no route of ${service.serviceId} leads from ${formatAddress(source.address)} to ${formatAddress(destination.address)}`;
}

function checkInterface(source: IpAddress, service: PegasusService): string | undefined {
  if (service.interface === undefined) return `${service.serviceId} has no interface of its own`;
  const { networks } = service.interface;
  if (networks.length === 0 || networks.some((network) => isIn(network, source))) return undefined;
  return `${formatAddress(source)} is in no network of the interface of ${service.serviceId}`;
}

/** A missing CIDR covers every address; a malformed one covers none. */
function isIn(cidr: string | undefined, address: IpAddress): boolean {
  if (cidr === undefined) return true;
  const parsed = parseCidr(cidr);
  return parsed !== undefined && isInCidr(parsed, address);
}

function checkAddress(
  side: "source" | "destination",
  address: IpAddress,
  context: ExitContext,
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
function isHostAllowed(address: IpAddress, port: number, { plan }: ExitContext): boolean {
  return (plan.exitPolicy?.allowHost ?? []).some(
    (rule) =>
      isIn(rule.cidr, address) &&
      (rule.protocol === undefined || rule.protocol === "tcp") &&
      (rule.port === undefined || rule.port === port),
  );
}
