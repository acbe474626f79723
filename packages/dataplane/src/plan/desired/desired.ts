import type { FaultCode } from "@arctic/core/faults";
import type { DesiredSysctl } from "../../base/linux/sysctl.ts";
import type { SiteReport } from "../contract/gateway-report.ts";
import type { ScopedFault } from "../contract/inspection.ts";
import type { RouteTable } from "../contract/route-table.ts";
import type { NumberedService } from "./host-info.ts";
import type { PlainNetworks } from "./plain-networks.ts";
import type { Ruleset } from "./ruleset.ts";

/**
 * Kernel objects of one network namespace. `owner` names what depends on an object: `host` (all services), `tunnel` (all
 * tunnels), a peer id or a service id. If the object is missing in the kernel, the services of its owner are degraded.
 */
export interface DesiredObjects {
  readonly links: readonly DesiredLink[];
  readonly addresses: readonly DesiredAddress[];
  readonly neighbours: readonly DesiredNeighbour[];
  readonly routes: readonly DesiredRoute[];
  readonly rules: readonly DesiredRule[];
  readonly limits: readonly DesiredLimit[];
  readonly sysctls: readonly DesiredSysctl[];
}

/** The objects of all parts, in their order. */
export function merged(...parts: readonly Partial<DesiredObjects>[]): DesiredObjects {
  return {
    links: parts.flatMap(({ links = [] }) => links),
    addresses: parts.flatMap(({ addresses = [] }) => addresses),
    neighbours: parts.flatMap(({ neighbours = [] }) => neighbours),
    routes: parts.flatMap(({ routes = [] }) => routes),
    rules: parts.flatMap(({ rules = [] }) => rules),
    limits: parts.flatMap(({ limits = [] }) => limits),
    sysctls: parts.flatMap(({ sysctls = [] }) => sysctls),
  };
}

/**
 * Whether two states have the same objects in the same order, ignoring sysctls. Most plan changes affect only nftables.
 */
export function hasSameObjects(one: DesiredObjects, other: DesiredObjects): boolean {
  return (["links", "addresses", "neighbours", "routes", "rules", "limits"] as const).every(
    (kind) =>
      one[kind].length === other[kind].length && one[kind].every((object, at) => isSameObject(object, other[kind][at])),
  );
}

/** A deep comparison that is several times as fast as `isDeepStrictEqual`. */
function isSameObject(one: unknown, other: unknown): boolean {
  if (!isObject(one) || !isObject(other)) return one === other;
  for (const key in one) if (!isSameObject(one[key], other[key])) return false;
  for (const key in other) if (!(key in one)) return false;
  return true;
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;

/** The inner part of the kernel state for a plan: everything that selects a packet's service and carries the packet. */
export interface DesiredKernel extends DesiredObjects {
  /** The WireGuard interface. Absent if no peer has a tunnel. */
  readonly tunnel?: DesiredTunnel | undefined;
  readonly table: RouteTable;
  readonly site: Omit<SiteReport, "faults">;
  readonly ruleset: Ruleset;
  /** The services' own addresses. These objects belong to the host's namespace. */
  readonly interfaces: InterfaceParts;
  /** The packet mark of each service. A service without an allocated number has no mark. */
  readonly markByService: ReadonlyMap<string, number>;
  /** Why services cannot be carried, completely or in part. */
  readonly faults: readonly ScopedFault<FaultCode>[];
}

export interface DesiredTunnel {
  readonly name: string;
  readonly listenPort: number;
  /** This host's own address in the tunnel. */
  readonly overlayAddress: string;
  readonly peers: readonly DesiredTunnelPeer[];
}

export interface DesiredTunnelPeer {
  readonly peerId: string;
  /** 32 bytes, base64url. */
  readonly publicKey: string;
  readonly endpoint: { readonly address: string; readonly port: number };
  /** The peer's alternative endpoints. */
  readonly alternatives?: readonly { readonly address: string; readonly port: number }[];
  readonly overlayAddress: string;
  /** Present if the path is metered: `here` if this site pays for it, otherwise `there`. */
  readonly metered?: "here" | "there";
  /** The networks whose packets travel without VXLAN. */
  readonly plain?: PlainNetworks;
}

export type DesiredLink = DesiredVxlan | DesiredMacvlan | DesiredVeth | DesiredGivenLink;

interface LinkHead {
  readonly name: string;
  readonly alias: string;
  readonly owner: string;
}

export interface DesiredVxlan extends LinkHead {
  readonly kind: "vxlan";
  readonly vni: number;
  readonly local: string;
  readonly remote: string;
  readonly lower: string;
  readonly mac: string;
  readonly mtu: number;
}

export interface DesiredMacvlan extends LinkHead {
  readonly kind: "macvlan";
  readonly lower: string;
  readonly mac: string;
}

export interface DesiredVeth extends LinkHead {
  readonly kind: "veth";
  readonly mac: string;
  /** The other end. Without a namespace, it stays down in the same namespace as this end. */
  readonly peer: { readonly name: string; readonly mac: string; readonly namespace: string | undefined };
}

/** An interface that WireGuard or the host's veth creates. The reconciler sets its MTU and alias, and brings it up. */
export interface DesiredGivenLink extends LinkHead {
  readonly kind: "given";
  readonly mtu: number;
}

export interface DesiredAddress {
  readonly link: string;
  readonly cidr: string;
  /** The metric of the connected route. It is higher than the parent interface's metric. */
  readonly metric?: number;
  /** Whether the kernel must not add the connected route. */
  readonly hasNoRoute?: boolean;
  readonly owner: string;
}

export interface DesiredNeighbour {
  readonly link: string;
  readonly address: string;
  readonly mac: string;
  readonly owner: string;
}

export interface DesiredRoute {
  readonly family: 4 | 6;
  /** Undefined for the main table. */
  readonly table?: number;
  readonly type: "unicast" | "local" | "unreachable" | "throw";
  readonly destination: string;
  readonly link?: string;
  readonly gateway?: string;
  readonly metric?: number;
  /** Replaces the interface's MTU. */
  readonly mtu?: number;
  readonly owner: string;
}

export interface DesiredRule {
  readonly family: 4 | 6;
  readonly priority: number;
  /** As `ip` writes it, such as `lookup 100`. */
  readonly action: string;
  /** A network, or an address without a length. */
  readonly source?: string | undefined;
  readonly destination?: string | undefined;
  readonly inLink?: string | undefined;
  readonly outLink?: string | undefined;
  readonly mark?: number | undefined;
  readonly mask?: number | undefined;
  readonly sport?: number | undefined;
  readonly dport?: number | undefined;
  readonly protocol?: "tcp" | "udp" | "icmp" | undefined;
  /** Matches the packets of all VRFs (`l3mdev`). On some kernels, `oif` does not match a VRF's name. */
  readonly isInVrf?: boolean | undefined;
  readonly owner: string;
}

/** The bandwidth limit of one service on one device. */
export interface DesiredLimit {
  readonly link: string;
  /** The minor number of the HTB class. */
  readonly serviceIndex: number;
  readonly mark: number;
  readonly bitsPerSecond: number;
  readonly owner: string;
}

/** A service's own address on the LAN: a MACVLAN interface on the entry. */
export interface ServiceInterface {
  readonly numbered: NumberedService;
  readonly link: string;
  readonly parent: string;
  readonly capturePort: number;
  /** The interface's addresses with their prefix lengths, including a leased address. */
  readonly cidrs: readonly string[];
}

export interface InterfaceParts {
  readonly made: ServiceInterface[];
  readonly links: DesiredLink[];
  readonly addresses: DesiredAddress[];
  readonly routes: DesiredRoute[];
  readonly sysctls: DesiredSysctl[];
  readonly faults: ScopedFault[];
}
