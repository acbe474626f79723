/** Serves data planes of 0.3 to 0.6: says what the local data plane can do, and adapts a plan to it. */
import { fault, faultText } from "@arctic/core/faults";
import {
  ControlError,
  type DeviceReport,
  type GatewayReport,
  type HostFault,
  type NetworkPlan,
  type Observation,
  type PathRepair,
} from "@arctic/dataplane";

/** The abilities that some supported data plane lacks. */
export interface DataplaneCapabilities {
  /**
   * Since 0.4. The data plane answers the calls `gateway`, `faults`, `repairs` and `devices`, and a plan may have
   * `proxy` and `twin_addresses`.
   */
  readonly reportsSite: boolean;
  /** Since 0.5. A plan may have `device_endpoints` and `sees_mapped`. */
  readonly hasDevicePath: boolean;
  /** Since 0.5. The data plane can serve devices with the key of a failover. */
  readonly canShareKey: boolean;
  /** Since 0.5. A plan may have `is_metered`. */
  readonly knowsMetered: boolean;
  /** Since 0.5. The data plane keeps a history of its devices' handshakes. */
  readonly remembersHandshakes: boolean;
  /** Since 0.6. A match may have `expires_at`. With an earlier data plane, only the running agent ends a rule. */
  readonly expiresMatches: boolean;
  /** Since 0.6. A plan may have `resolver`. */
  readonly hasResolver: boolean;
  /** Since 0.7. A match may have `opens_host`, and the resolver has its optional fields. */
  readonly knowsHostRules?: boolean;
  /** Since 0.7. The data plane takes the port and the preshared keys of an imported server. */
  readonly canImport?: boolean;
  /** From 0.8 on, abilities are numbered: see the data plane's `PLAN_LEVEL`. */
  readonly planLevel?: number;
}

/** The data plane's answers so far. */
export interface DataplaneAnswers {
  /** `unsupported` if the data plane does not know the call. */
  readonly gateway?: GatewayReport | "unsupported" | undefined;
  readonly devices?: DeviceReport | undefined;
}

/**
 * Returns what the data plane can do. Without an answer, `reportsSite` is true and the other capabilities are false.
 */
export function capabilitiesOfDataplane({ gateway, devices }: DataplaneAnswers): DataplaneCapabilities {
  return {
    reportsSite: gateway !== "unsupported",
    hasDevicePath: devices?.has_device_path === true,
    canShareKey: devices?.can_share === true,
    knowsMetered: devices?.knows_metered === true,
    remembersHandshakes: devices?.history !== undefined,
    expiresMatches: devices?.expires_matches === true,
    knowsHostRules: gateway !== "unsupported" && gateway?.exit_policy.hostRules !== undefined,
    planLevel: gateway === "unsupported" ? 0 : (gateway?.plan_level ?? 0),
    canImport: devices?.can_import === true,
    hasResolver: devices?.has_resolver === true,
  };
}

/** True if the data plane refused a call because it does not know the call. */
export function isUnknownCall(error: unknown): boolean {
  return error instanceof ControlError && error.code === "INVALID_REQUEST";
}

/** Returns the packets to a peer whose fate is known. Up to 0.5, a data plane counts only the links that it has dialled. */
export function packetCountsOf(
  repair: PathRepair | undefined,
  link: Observation["peers"][number] | undefined,
): PathRepair["packets"] {
  const path = link?.path;
  return (
    repair?.packets ?? (path && { delivered: path.segments_sent - path.segments_resent, lost: path.segments_resent })
  );
}

/** Up to 0.5, duplicates mask the loss in a data plane's counters. While it sends any, its probes' loss rate is recent. */
export function maskedLossOf(repair: PathRepair | undefined): number | undefined {
  return repair?.packets === undefined && repair?.is_repairing === true ? repair.loss : undefined;
}

/** Returns the plan without the fields that the data plane would refuse. */
export function supportedPlan(wanted: NetworkPlan, capabilities: DataplaneCapabilities): NetworkPlan {
  let plan = wanted;
  if ((capabilities.planLevel ?? 0) < 1) plan = withoutLevel1(plan);
  if (!capabilities.knowsHostRules) plan = withoutHostRules(plan);
  if (!capabilities.knowsHostRules) plan = withBasicResolver(plan);
  if (!capabilities.hasResolver) plan = withoutResolver(plan);
  if (!capabilities.expiresMatches) plan = withoutMatchExpiry(plan);
  if (!capabilities.knowsMetered) plan = withoutMetered(plan);
  if (!capabilities.hasDevicePath) plan = withoutDevicePath(plan);
  if (!capabilities.reportsSite) plan = withBasicAccess(plan);
  return plan;
}

/** Returns a fault if the plan has a resolver that the data plane cannot run. */
export function faultsOfUnsupported({ resolver }: NetworkPlan, { hasResolver }: DataplaneCapabilities): HostFault[] {
  if (resolver === undefined || hasResolver) return [];
  const found = fault("resolver_failed", { cause: "dataplane_outdated" });
  return [{ ...found, detail: faultText(found) }];
}

function withoutLevel1(plan: NetworkPlan): NetworkPlan {
  if (plan.access === undefined) return plan;
  const { own_addresses: _, devices, ...access } = plan.access;
  const peers = devices?.peers.map(({ refused_ipv6: _, ...peer }) => peer) ?? [];
  return { ...plan, access: { ...access, ...(devices && { devices: { ...devices, peers } }) } };
}

function withoutResolver({ resolver: _, ...plan }: NetworkPlan): NetworkPlan {
  return plan;
}

function withBasicResolver(plan: NetworkPlan): NetworkPlan {
  if (plan.resolver === undefined) return plan;
  const { domain, records, forwards } = plan.resolver;
  return { ...plan, resolver: { domain, records, forwards } };
}

function withoutHostRules(plan: NetworkPlan): NetworkPlan {
  if (plan.access === undefined) return plan;
  return { ...plan, access: { ...plan.access, matches: plan.access.matches.filter(({ opens_host }) => !opens_host) } };
}

function withoutMatchExpiry(plan: NetworkPlan): NetworkPlan {
  if (plan.access === undefined) return plan;
  const matches = plan.access.matches.map(({ expires_at: _, ...match }) => match);
  return { ...plan, access: { ...plan.access, matches } };
}

function withoutMetered({ is_metered: _, ...plan }: NetworkPlan): NetworkPlan {
  return { ...plan, peers: plan.peers.map(({ is_metered: _, ...peer }) => peer) };
}

function withoutDevicePath({ device_endpoints: _, ...plan }: NetworkPlan): NetworkPlan {
  if (plan.access?.devices === undefined) return plan;
  const peers = plan.access.devices.peers.map(({ sees_mapped: _, ...peer }) => peer);
  return { ...plan, access: { ...plan.access, devices: { ...plan.access.devices, peers } } };
}

/** Returns the plan without the fields that a 0.3 data plane refuses. */
function withBasicAccess({ access, ...plan }: NetworkPlan): NetworkPlan {
  if (access === undefined) return plan;
  const { address_sets, captured } = access;
  const matches = access.matches.map(({ proxy: _, ...match }) => match);
  const networks = access.networks.map(({ twin_addresses: _, ...network }) => network);
  return { ...plan, access: { address_sets, matches, captured, networks } };
}
