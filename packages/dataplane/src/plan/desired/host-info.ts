import type { MissingWireguard } from "@arctic/core/faults";
import type { Cidr, IpAddress } from "../../base/addresses/cidr.ts";
import type { ExitReports } from "../contract/exit-report.ts";
import type { ExitPolicy, NetworkPlan, PlanService } from "../contract/plan.ts";
import type { Allocations } from "./allocation.ts";
import type { HostLink } from "./host-links.ts";
import type { PlainHistory } from "./plain-networks.ts";

/** The settings of the host's owner. */
export interface HostConfig {
  readonly tunnelInterface: string;
  readonly tunnelPort: number;
  /** The UDP port that devices connect to. */
  readonly devicePort?: number | undefined;
  readonly pegasusPort: number;
  readonly capturePort: number;
  /** False if the data plane may not create a network namespace. The inner part then runs in the host's namespace. */
  readonly hasInnerNamespace: boolean;
  /** A file that refers to the inner namespace. */
  readonly namespacePath?: string | undefined;
  readonly exitPolicy: ExitPolicy;
  /** The resolver's servers for public names. If there are none, it uses the host's. */
  readonly dnsUpstreams?: readonly string[];
  /** The CIDRs of LANs that the resolver serves although they are not networks. */
  readonly dnsLans?: readonly string[];
  /** Whether programs on this host use its services. */
  readonly capturesOwnTraffic: boolean;
  /** The group to which nftables logs SYNs. Undefined if the kernel has no NFLOG. */
  readonly packetLogGroup?: number;
  /** The group to which nftables logs the packets that no access rule allows. Undefined if they are not logged. */
  readonly denialLogGroup?: number | undefined;
  /** Like `denialLogGroup`, for the packets that the host's namespace denies. */
  readonly hostDenialLogGroup?: number | undefined;
  /** The group to which nftables logs the ICMP errors whose source the data plane replaces in place of the kernel. */
  readonly errorLogGroup?: number | undefined;
  /** The table for the routes that match every source. A routing daemon can import only a table with a small number. */
  readonly routeTable?: number | undefined;
  /** Whether the data plane runs in a user namespace. gateway/allowed-rules.ts decides what follows for the tables. */
  readonly isInUserNamespace?: boolean;
  /** Whether the kernel can give a tracked connection a timeout of its own. */
  readonly hasCtTimeouts?: boolean;
}

/** The state of the host. */
export interface HostInfo {
  readonly links: readonly HostLink[];
  /** The routes of other programs and of the kernel, in all tables except `local`. */
  readonly routes: readonly HostRoute[];
  /** The networks of the local table: the host's own addresses and its broadcast addresses. */
  readonly localNetworks: readonly string[];
  /** The priorities of other programs' routing rules. */
  readonly foreignRulePriorities: Readonly<Record<4 | 6, readonly number[]>>;
  /** The priority of the rule that delivers packets to the host itself, if it is not 0. */
  readonly localRulePriorities?: Readonly<Partial<Record<4 | 6, number | undefined>>> | undefined;
  /** The host's networks that Arctic has delivered packets into before. */
  readonly exitNetworks: readonly string[];
  /** The routes into those networks that the last desired state has expected. */
  readonly expectedRoutes?: readonly HostRoute[] | undefined;
  /** Whether former workers have connections in the host's namespace. */
  readonly hasWorkersInHostNamespace: boolean;
  /** The measured path MTU of the tunnel by peer id, for paths where it is smaller than usual. */
  readonly pathMtus: ReadonlyMap<string, number>;
  readonly plain?: PlainHistory | undefined;
  readonly allocations: Allocations;
  /** Undefined if the host can run WireGuard. */
  readonly missingWireguard: MissingWireguard | undefined;
  /** Whether a service needs a DHCP client, and the host has none. */
  readonly lacksDhcpClient: boolean;
  /** Addresses of service interfaces from DHCP, with their prefix lengths, by service id. */
  readonly leasedCidrs: ReadonlyMap<string, string>;
  /** The MACs of other hosts that already use an address meant for a service's interface, by address. */
  readonly addressOwners: ReadonlyMap<string, string>;
  /** The state of the exits, as Pegasus reports it. */
  readonly exitReports: ExitReports;
  /** The networks that this host leaves to their other gateways. */
  readonly yieldedNetworks?: ReadonlySet<string> | undefined;
  /** The networks that do not seem to lie behind the router, although only the default route leads to them. */
  readonly unansweredNetworks?:
    | readonly Readonly<Record<"destination" | "network" | "lan" | "router", string>>[]
    | undefined;
  /** The interfaces that are configured as uplinks, from best to worst. */
  readonly uplinks?: readonly string[] | undefined;
  /** The addresses at which other programs have UDP port 53. Read only if the plan has a resolver. */
  readonly dnsListeners?: readonly IpAddress[] | undefined;
  /** The MAC addresses of the next hops of the IPv4 default routes, as far as the kernel knows them. */
  readonly routerMacs?: readonly string[] | undefined;
  /** Reads a setting below /proc/sys as it would be without the data plane. Undefined if this kernel has no such setting. */
  baseSysctl(path: string): string | undefined;
}

/** What a routing rule of another program matches. */
export interface RuleSelector {
  readonly source?: string | undefined;
  readonly inLink?: string | undefined;
  readonly mark?: number | undefined;
  readonly mask?: number | undefined;
}

export interface HostRoute {
  readonly network: Cidr;
  /** The route's outgoing interfaces. Empty if the route refuses packets. */
  readonly links: readonly string[];
  /** The next hop by interface. Absent if the route has none. */
  readonly gateways?: Readonly<Record<string, string>>;
  /** The route's preferred source address. */
  readonly source?: string;
  /**
   * Present if only some packets use the route's table. Each item describes packets that use it, and the list may be
   * incomplete.
   */
  readonly selectors?: readonly RuleSelector[];
}

/** The interfaces of the host's default routes. */
export const uplinksOf = ({ routes }: Pick<HostInfo, "routes">): ReadonlySet<string> =>
  new Set(routes.filter(({ network }) => network.prefix === 0).flatMap(({ links }) => links));

/** A service with its numbers and its mark. */
export interface NumberedService {
  readonly service: PlanService;
  readonly serviceIndex: number;
  readonly peerIndex: number;
  readonly mark: number;
  readonly capturePort?: number | undefined;
}

export const disableIpv6Path = (link: string): string => `net/ipv6/conf/${link}/disable_ipv6`;

/** The address families of the kernel. A kernel that was booted with `ipv6.disable=1` has no IPv6 settings. */
export function familiesOf({ baseSysctl }: HostInfo): readonly (4 | 6)[] {
  return baseSysctl(disableIpv6Path("all")) === undefined ? [4] : [4, 6];
}

/** The UDP port that devices connect to. Undefined if the host has no devices. */
export function devicePortOf(
  { access }: Pick<NetworkPlan, "access">,
  config: Pick<HostConfig, "devicePort">,
): number | undefined {
  return access?.devices && (access.devices.port ?? config.devicePort);
}
