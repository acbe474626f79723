import type { ExitReports } from "../contract/exit-report.ts";
import type { ExitPolicy, PlanService } from "../contract/plan.ts";
import type { Allocations } from "./allocation.ts";
import type { HostLink } from "./host-links.ts";

/** The settings of the host's owner. */
export interface HostConfig {
  readonly tunnelInterface: string;
  readonly tunnelPort: number;
  readonly capturePort: number;
  readonly exitPolicy: ExitPolicy;
  /** Whether programs on this host use its services. */
  readonly capturesOwnTraffic: boolean;
  /** The group to which nftables logs the first packets of connections. Undefined if the kernel has no such log. */
  readonly packetLogGroup?: number;
  /** Whether the kernel refuses to rewrite ports. The tunnel then finds no direct path through NAT, and uses relays. */
  readonly cannotRewritePorts?: boolean;
}

/** The state of the host. */
export interface HostInfo {
  readonly links: readonly HostLink[];
  readonly allocations: Allocations;
  /** Installation advice if the host has no WireGuard. */
  readonly missingWireguard: string | undefined;
  /** Installation advice if the host has no DHCP client. */
  readonly missingDhcpClient: string | undefined;
  /** Addresses of service interfaces from DHCP, with their prefix lengths, by service id. */
  readonly leasedCidrs: ReadonlyMap<string, string>;
  /** MACs of other hosts that use an address which a service's interface should get, by address. */
  readonly addressOwners: ReadonlyMap<string, string>;
  /** The state of the exits, as Pegasus reports it. */
  readonly exitReports: ExitReports;
  /** The link of the default route, if there is one. */
  readonly defaultLink: string | undefined;
  /** Reads a setting below /proc/sys as it would be without the data plane. Undefined if this kernel has no such setting. */
  baseSysctl(path: string): string | undefined;
}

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

/** The families whose connections Pegasus can take. TPROXY delivers them through the loopback link. */
export function capturedFamiliesOf({ baseSysctl }: HostInfo): readonly (4 | 6)[] {
  return baseSysctl(disableIpv6Path("lo")) === "0" ? [4, 6] : [4];
}
