import { parsePorts } from "@arctic/core/match";
import * as z from "zod";
import { CONNECT_OUTCOMES } from "./connect-outcomes.ts";
import { planResolverSchema } from "./resolver.ts";
import { uplinkSchema } from "./uplinks.ts";

/**
 * The desired network state of one host, which the agent sends, and the data plane's observation of it. The fields are
 * in snake_case, as they travel over the control socket.
 */

const ipv4 = z.ipv4();
const ipv6 = z.ipv6();
const address = z.union([ipv4, ipv6]);
const cidr = z.union([z.cidrv4(), z.cidrv6()]);
const port = z.int().min(1).max(65535);
const peerId = z.string().regex(/^peer_[0-7][0-9A-HJKMNP-TV-Z]{25}$/);
const serviceId = z.string().regex(/^svc_[0-7][0-9A-HJKMNP-TV-Z]{25}$/);
/** SHA-256 of a DER certificate, lower-case hex without colons. */
const tlsFingerprint = z.string().regex(/^[0-9a-f]{64}$/);
/** 32 bytes, base64url without padding. */
const tunnelKey = z.string().regex(/^[A-Za-z0-9_-]{43}$/);

/** A name that is safe in a command for `ip` or `nft`. */
const linkName = z.string().regex(/^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,14}$/);

const endpoint = z.strictObject({ address, port });

const route = z.strictObject({
  route_id: z.int().min(1),
  /** Of several routes between the same networks, the highest priority is used first. */
  priority: z.int(),
  /** Routes between the same networks with equal priorities share their clients by weight. */
  weight: z.int().min(1).max(100).optional(),
  source_cidr: cidr.optional(),
  dest_cidr: cidr.optional(),
});

/** The service's own MACVLAN interface on the source peer. Without an address it uses DHCP. */
const serviceInterface = z.strictObject({
  ipv4_cidr: z.cidrv4().optional(),
  ipv6_cidr: z.cidrv6().optional(),
  parent: linkName.optional(),
});

/** A member of the cluster at the other end of a service, as its signed record describes it. */
const planPeer = z.strictObject({
  peer_id: peerId,
  name: z.string(),
  /** The addresses of the peer's host, most recently verified first. Pegasus and Tempest connect to them. */
  addresses: z.array(address),
  pegasus: z.strictObject({ port, tls_fingerprint: tlsFingerprint }).optional(),
  tunnel: z.strictObject({ public_key: tunnelKey, port }).optional(),
  /** Where the peer's agent listens. Links use these ports if the link port is unreachable. */
  agent_endpoints: z.array(endpoint).optional(),
  /** Whether the peer relays for peers that cannot reach each other. */
  is_relay: z.boolean().optional(),
  /** Present if the peer's site has a metered connection. */
  is_metered: z.literal(true).optional(),
});

const planService = z.strictObject({
  service_id: serviceId,
  name: z.string(),
  /** `entry`: this host captures the traffic. `exit`: this host delivers it. */
  role: z.enum(["entry", "exit"]),
  /** The other end: the target of an entry, the source of an exit. */
  peer_id: peerId,
  fully_transparent: z.boolean(),
  bandwidth_limit_mbps: z.int().min(0),
  interface: serviceInterface.optional(),
  routes: z.array(route),
  /**
   * If present, the routes match only connections that the plan's `access` allows, and only if no other service has an
   * equally specific route. A route without a source then matches the entry's `clients` in `access`, and an exit's
   * route without a destination matches this host's devices.
   */
  is_filtered: z.literal(true).optional(),
  /** If present, the service refuses a connection unless one of the matches with its id in `access` has it. */
  is_limited: z.literal(true).optional(),
  /** Present if the service must refuse its traffic: the human-readable reason. */
  refuse: z.string().optional(),
});

const index = z.int().min(0);

/** The devices that join this host with stock WireGuard. Their addresses are among the host's networks. */
const planDevices = z.strictObject({
  peers: z.array(
    z.strictObject({
      public_key: tunnelKey,
      cidrs: z.array(z.cidrv4()),
      expires_at: z.iso.datetime().optional(),
      /** The IPv6 sources in an imported client's file. The host admits them in order to refuse their packets. */
      refused_ipv6: z.array(z.cidrv6()).optional(),
      /** The seconds between the host's keepalives to the device. Default: none. */
      keepalive_s: z.int().min(1).max(65_535).optional(),
      /**
       * Present if the device's file routes the mapped addresses of this host's networks. The device then sees clients
       * in those networks under their mapped addresses.
       */
      sees_mapped: z.literal(true).optional(),
    }),
  ),
  /** The port of an imported WireGuard server. It replaces the setting device_port. */
  port: port.optional(),
  /** The range contains most of the devices' addresses, and overlaps no network. */
  range: z.cidrv4().optional(),
  /** The host's networks whose servers see the host's address instead of a device's. */
  masqueraded: z.array(cidr),
  /** Whether this host is a gateway of the internet. */
  has_internet: z.boolean(),
  /**
   * Present if other gateways have the same key. A device without `cidrs` has its session at one of those gateways, and
   * may move here.
   */
  is_shared: z.literal(true).optional(),
});
export type PlanDevices = z.infer<typeof planDevices>;

/** The networks and access rules that concern this host. */
const planAccess = z.strictObject({
  /** The networks within a set do not overlap. */
  address_sets: z.array(z.array(cidr)),
  /** The allowed connections. Each side is an index into `address_sets`. Without `ports`, every protocol is allowed. */
  matches: z.array(
    z.strictObject({
      sources: index,
      destinations: index,
      ports: z
        .array(z.string().refine((text) => parsePorts(text) !== undefined, "not a protocol with its ports"))
        .optional(),
      /** If present, the matching TCP passes through the tunnel unchanged. */
      proxy: z.literal(false).optional(),
      /** If present, the match opens this host's own addresses among its destinations, for traffic that another match allows. */
      opens_host: z.literal(true).optional(),
      /** If present, the match is not a rule, but what this service may carry. It has real and mapped addresses. */
      service_id: serviceId.optional(),
      /** From this instant on, the data plane leaves the match out, even if no agent runs. */
      expires_at: z.iso.datetime().optional(),
    }),
  ),
  /** The networks from which the filtered services start, in mapped addresses: those of this host, and of each entry. */
  clients: z.strictObject({ own: z.array(cidr), by_peer: z.record(peerId, z.array(cidr)) }).optional(),
  /** Traffic that the host hands to the data plane, which refuses it unless a service matches. */
  captured: z.array(z.strictObject({ source_cidr: cidr.optional(), dest_cidr: cidr })),
  /**
   * The networks for which this host is the gateway. If a network has `as`, other sites, routes and matches use that
   * range.
   */
  networks: z.array(
    z.strictObject({
      cidr,
      as: cidr.optional(),
      /**
       * Present if the network has other gateways: their addresses in `cidr`. Each gateway controls access to its own
       * addresses.
       */
      twin_addresses: z.array(address).optional(),
      /** Present if this host is the network's only gateway, and stands beside its router: the routes that the router needs. */
      router_routes: z.array(cidr).optional(),
    }),
  ),
  /**
   * The addresses that this host assigns to itself. Each is also one of its `networks`. The prefix length is that of the
   * devices' subnet around the address, or 32.
   */
  own_addresses: z.array(z.cidrv4()).optional(),
  /** The real address ranges of other sites' mapped networks. */
  unmapped: z.array(cidr).optional(),
  devices: planDevices.optional(),
});

export const networkPlanSchema = z.strictObject({
  format: z.literal(1),
  peer_id: peerId,
  peers: z.array(planPeer),
  services: z.array(planService),
  access: planAccess.optional(),
  /** Present if this host runs a resolver for its networks and devices. */
  resolver: planResolverSchema.optional(),
  /** The cluster's addresses and ports that a handshake has verified. Traffic to them is never captured. */
  cluster_endpoints: z.array(endpoint),
  /** The UDP endpoints at which devices dial their gateways. Traffic to them is never captured. */
  device_endpoints: z.array(endpoint).optional(),
  /** Ports of the agent that an exit never connects to, in addition to the data plane's own. */
  agent_ports: z.array(port),
  /** Whether this host relays for the peers in the plan. */
  is_relay: z.boolean().optional(),
  /** Present if this site has a metered connection. */
  is_metered: z.literal(true).optional(),
});

export type NetworkPlan = z.infer<typeof networkPlanSchema>;
export type PlanAccess = z.infer<typeof planAccess>;
export type PlanPeer = NetworkPlan["peers"][number];
export type PlanService = NetworkPlan["services"][number];
export type PlanRoute = PlanService["routes"][number];

/** Whether either end pays for the bytes between this host and the peer. */
export function isMeteredPath(plan: Pick<NetworkPlan, "is_metered">, peer: Pick<PlanPeer, "is_metered">): boolean {
  return plan.is_metered === true || peer.is_metered === true;
}

/** The host owner's restrictions on what exits may reach. They come from the settings, and no plan overrides them. */
export interface ExitPolicy {
  /** The host's own addresses that exits may reach. By default, exits may reach none. */
  readonly allowHost: readonly {
    readonly cidr: string;
    readonly protocol?: string | undefined;
    readonly port?: number | undefined;
  }[];
  /** Whether the cluster's rules may open further addresses of the host. Default: false. */
  readonly hostRules?: boolean | undefined;
  /** If not empty, the only allowed destinations. */
  readonly allow: readonly string[];
  /** If not empty, the only allowed sources. */
  readonly sources: readonly string[];
}

/** The public keys of the data plane. The agent publishes them in its signed peer record. */
export const dataplaneIdentitySchema = z.strictObject({
  version: z.string(),
  pegasus: z.strictObject({ port, tls_fingerprint: tlsFingerprint }),
  tunnel: z.strictObject({ public_key: tunnelKey, port }),
  /** Which WireGuard carries the tunnel. */
  tunnel_backend: z.enum(["kernel", "userspace", "none"]),
  relay_engine: z.string(),
});
export type DataplaneIdentity = z.infer<typeof dataplaneIdentitySchema>;

const count = z.int().min(0);

/**
 * The agent sends the key for devices each time it connects. The key is not part of the plan, because the plan appears
 * in bug reports.
 */
export const deviceRequestSchema = z.strictObject({
  private_key: tunnelKey.optional(),
  /** By the device's public key. They belong to `private_key`, and are replaced with it. */
  preshared_keys: z.record(tunnelKey, tunnelKey).optional(),
  /** Asks for `is_port_taken`. */
  check_port: port.optional(),
});
export type DeviceRequest = z.infer<typeof deviceRequestSchema>;

const handshakeHistorySchema = z.object({
  /** The history lists every key that has had a handshake since this time. */
  complete_since: z.string(),
  /** The time of the last handshake by public key, including keys that the interface no longer has. */
  handshakes: z.record(z.string(), z.string()),
});
export type HandshakeHistory = z.infer<typeof handshakeHistorySchema>;

export const deviceReportSchema = z.object({
  port,
  /** Present if this host cannot serve devices: the human-readable remedy. */
  missing: z.string().optional(),
  peers: z.array(
    z.object({
      public_key: tunnelKey,
      handshake_at: z.string().optional(),
      endpoint: z.string().optional(),
      bytes_in: count,
      bytes_out: count,
    }),
  ),
  /** Whether a socket other than the devices' interface has the UDP port `check_port`. */
  is_port_taken: z.boolean().optional(),
  history: handshakeHistorySchema,
});
export type DeviceReport = z.infer<typeof deviceReportSchema>;

export const observationSchema = z.strictObject({
  observed_at: z.string(),
  /** The number of TCP flows that this host has file descriptors for. 0 while Pegasus is not running. */
  flows_at_most: count,
  /** Absent unless the `uplinks` setting is used. */
  uplinks: z.array(uplinkSchema).optional(),
  /** Packets that no access rule allowed. Absent if the plan has no `access`. */
  denied_packets: count.optional(),
  services: z.array(
    z.strictObject({
      service_id: serviceId,
      role: z.enum(["entry", "exit"]),
      state: z.enum(["active", "degraded", "inactive"]),
      /** Present unless the service is active: tells the user what is wrong and what to do. */
      reason: z.string().optional(),
      /** When a probe last made the round trip through the tunnel. Absent if later probes were lost. */
      probed_at: z.string().optional(),
      /** Flows and bytes that Pegasus relayed. `in` is from the client, `out` is toward it. */
      pegasus: z.strictObject({ flows_open: count, flows_total: count, bytes_in: count, bytes_out: count }),
      /** TCP connections by outcome. Outcomes that never occurred are absent. */
      connects: z.partialRecord(z.enum(CONNECT_OUTCOMES), count),
      /** Packets and bytes that the kernel counted into and out of the tunnel for this service. */
      tempest: z.strictObject({ packets_in: count, bytes_in: count, packets_out: count, bytes_out: count }),
      /** Non-TCP packets that the bandwidth limit dropped on this host. TCP is slowed down instead. */
      limit_drops: count,
    }),
  ),
  peers: z.array(
    z.strictObject({
      peer_id: peerId,
      /** The number of open links, regardless of which side opens flows on them. */
      links_open: count,
      /** The kernel's measurements of the open links. Absent on the side that does not dial. */
      path: z.strictObject({ rtt_ms: z.number().min(0), segments_sent: count, segments_resent: count }).optional(),
      /** The peer that relays the links. Absent if they are direct, or if there are none. */
      relay_id: peerId.optional(),
      tunnel: z
        .strictObject({
          handshake_at: z.string().optional(),
          bytes_in: count,
          bytes_out: count,
          /** The largest packet that passes without fragmentation. */
          mtu: count.optional(),
          /** Present if the links carry the tunnel's packets, because UDP is blocked. */
          over_links: z.literal(true).optional(),
        })
        .optional(),
    }),
  ),
});
export type Observation = z.infer<typeof observationSchema>;
export type ServiceObservation = Observation["services"][number];
