import type { Cidr } from "../../base/addresses/cidr.ts";
import type { HostAccess } from "../contract/mapped-addresses.ts";
import type { RouteClass, RoutePorts } from "../contract/match.ts";
import type { AllowedMatch, OwnNetwork } from "../contract/route-table.ts";
import type { PlainNetworks } from "./plain-networks.ts";

/** The contents of the inner nftables table, as data. `nft.ts` converts it to text. */
export interface Ruleset {
  /** Marks whose packets and bytes are counted, for each direction. */
  readonly countedMarks: readonly number[];
  /** Tried in this order at the entry. The first match decides. */
  readonly entryMaps: readonly MatchMap[];
  /** Marks in the entry maps that stand for several services. */
  readonly sharedMarks: readonly SharedMark[];
  /** Tried in this order at the exit, with the peer as part of the key. Packets without a match are dropped. */
  readonly exitMaps: readonly MatchMap[];
  readonly serviceLinks: readonly ServiceLinkCapture[];
  readonly tunnels: readonly TunnelFilter[];
  /** Marks of services, with the peer whose tunnel carries them. */
  readonly tunnelFlows: readonly { readonly peerIndex: number; readonly mark: number }[];
  /** Marks of entry services whose peer has no tunnel. Everything except TCP is refused. */
  readonly marksWithoutTunnel: readonly number[];
  readonly exitFlows: readonly number[];
  /** Marks of exit services whose packets leave with the host's own address. */
  readonly masqueraded: readonly number[];
  /** Services with a bandwidth limit. */
  readonly limited: readonly { readonly mark: number; readonly serviceIndex: number }[];
  readonly clusterEndpoints: readonly { readonly family: 4 | 6; readonly address: string; readonly port: number }[];
  /** The networks that the host treats as its own addresses, including its broadcast addresses. */
  readonly hostAddresses: readonly Cidr[];
  /** Addresses that no exit leads to. This list and `hostAddresses` include the mapped forms. */
  readonly forbidden: readonly Cidr[];
  /** Addresses that a transparent exit does not accept as sources. */
  readonly siteNetworks: readonly Cidr[];
  /** The networks of this host's own interfaces. Entries do not capture traffic to them. */
  readonly connectedNetworks: Readonly<Record<4 | 6, readonly string[]>>;
  readonly exitPolicy: HostAccess;
  /** Undefined if the host is not the gateway of any network. */
  readonly access: AccessRuleset | undefined;
  /** The marks of the legs that rules apply to. */
  readonly ruleMarks: readonly number[];
  /** The services that carry only some of the connections that they take. */
  readonly limitedServices: readonly {
    readonly serviceId: string;
    readonly mark: number;
    readonly role: "entry" | "exit";
    readonly matches: readonly AllowedMatch[];
  }[];
  readonly mapped: readonly OwnNetwork[];
  /** The marks of the legs that map this site's addresses. */
  readonly mappingMarks: readonly number[];
  /** Undefined unless the host has both devices and mapped networks. */
  readonly deviceMapping?: DeviceMapping | undefined;
  /** The NFLOG group for denied packets. */
  readonly denialLogGroup: number | undefined;
  readonly capturePort: number;
  /** The NFLOG group for SYNs. */
  readonly packetLogGroup: number | undefined;
  readonly tunnelInterface: string;
  /** Whether the table is in the host's namespace, where the host's own programs listen. */
  readonly isInHostNamespace?: boolean;
}

/** The data that the inner namespace needs to forward traffic from this host's devices into its own mapped networks. */
export interface DeviceMapping {
  readonly networks: readonly OwnNetwork[];
  /** The mapped addresses of the servers that see the host's address instead of a device's. */
  readonly masqueraded: readonly Cidr[];
  /** exit_allow and exit_sources, with both forms of each address. */
  readonly exitPolicy: HostAccess;
}

export interface AccessRuleset {
  /**
   * `real` has the rules for packets with this site's real addresses, and `mapped` the rules for packets in tunnels.
   */
  readonly real: readonly AllowedMatch[];
  readonly mapped: readonly AllowedMatch[];
  /** What the routes between networks match in place of a source or a destination that they omit. */
  readonly ownClients: readonly Cidr[];
  readonly peerClients: readonly { readonly peerIndex: number; readonly cidr: Cidr }[];
  readonly devices: readonly Cidr[];
  /** Destinations that no rule opens: other gateways, and the LANs of an exit to the internet. */
  readonly closed: readonly Cidr[];
  /** The host's addresses whose port forwards count as part of the internet. */
  readonly portForwards: readonly Cidr[];
}

export interface MatchMap {
  readonly family: 4 | 6;
  readonly class: RouteClass;
  readonly sourceLength: number | undefined;
  readonly destinationLength: number | undefined;
  readonly ports: RoutePorts;
  readonly elements: readonly MatchElement[];
}

/** Services that share their clients. */
export interface SharedMark {
  readonly mark: number;
  /** The service's mark for each hash value of a client's address. */
  readonly slots: readonly number[];
}

export interface MatchElement {
  /** At an exit: the peer that sends the packets. */
  readonly peerIndex?: number | undefined;
  readonly source?: string | undefined;
  readonly destination?: string | undefined;
  readonly mark: number;
}

/** Captures everything that arrives on a service's own interface. */
export interface ServiceLinkCapture {
  readonly link: string;
  readonly serviceIndex: number;
  readonly mark: number;
  readonly capturePort: number;
}

export interface TunnelFilter {
  readonly link: string;
  readonly peerIndex: number;
  /** Only VXLAN frames from this address are valid for the device. */
  readonly overlayAddress: string;
  readonly vni: number;
  readonly plain: PlainNetworks;
  /** The marks of the legs whose packets may be plain. */
  readonly plainMarks: readonly number[];
}
