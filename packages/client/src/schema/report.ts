import { readAddressOrName } from "@arctic/core/access";
import * as z from "zod";
import { choice, instant, integer, nextCursor, peerId, readBy, serviceId } from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { adviceFields } from "./common/remedy.ts";
import { createDashboardLinkSchema, dashboardLinkSchema } from "./credential.ts";
import { deviceListQuery } from "./device.ts";
import { checkSchema, faults } from "./health.ts";
import { peerStateSchema } from "./peer.ts";
import { serviceStateSchema } from "./service.ts";
import { deviceOwnerSchema } from "./sign-in.ts";

const count = z.int().min(0);

/** An IP address, a device, a named server, or a name under the cluster's domain. */
export const addressOrDevice = readBy(readAddressOrName, z.string());

/** `host` also checks the host's settings, which takes a second or two. `texts` adds plans, rules and logs, and needs all read scopes. */
const reportQuery = z.strictObject({ detail: choice(["state", "host", "texts"]).optional() });

/** One of the uplinks that a host's data plane uses in parallel. */
const uplinkSchema = z.object({
  name: z.string(),
  is_backup: z.boolean(),
  /**
   * `tcp_only`: the uplink blocks UDP. `unknown`: no peer answers on any uplink. `missing`: no interface, carrier,
   * address or route.
   */
  state: z.enum(["up", "tcp_only", "unknown", "down", "missing"]),
  /** What is wrong and what to do. Absent if the uplink is up. */
  reason: z.string().optional(),
  /** `all`: the best uplink, which carries TCP and everything else. `tcp`: it carries a share of TCP. */
  carries: z.enum(["all", "tcp", "nothing"]),
  addresses: z.array(z.string()),
  rtt_ms: z.number().optional(),
  /** The share of recent probes that got no answer, from 0 to 1. */
  loss: z.number().optional(),
  /** The kernel's interface counters. They include other programs' traffic. */
  bytes_in: count,
  bytes_out: count,
  /** Bits per second, over the last two seconds. */
  rate_in_bps: count,
  rate_out_bps: count,
});

/** A peer's report about itself and its links. */
const reportSchema = z.object({
  peer_id: peerId,
  name: z.string(),
  agent_version: z.string(),
  at: instant,
  /** The same as in `/readyz`. */
  checks: z.array(checkSchema),
  /** The host's own address in each network that it is connected to, with the prefix length. */
  networks: z.array(z.object({ link: z.string(), cidr: z.string() })),
  /** Absent unless the data plane has the setting `ARCTIC_UPLINKS`. */
  uplinks: z.array(uplinkSchema).optional(),
  links: z.array(
    z.object({
      peer_id: peerId,
      state: peerStateSchema,
      /** Absent unless it was measured, which it is not on a relayed path. */
      rtt_ms: z.number().optional(),
      /** The peer that relays the path. Absent if the path is direct. */
      relay_id: peerId.optional(),
      /**
       * The path's own loss rate, from 0 to 1: the share of TCP segments that were retransmitted. While packet
       * duplication masks retransmissions, it is the probes' loss rate. Absent if no traffic goes to the peer.
       */
      loss: z.number().optional(),
      /** The bit rate of the duplicates. Present while small packets to the peer are duplicated. */
      repair_bps: count.optional(),
      /** Totals over all services between the two peers, since the data plane started. */
      bytes_sent: count,
      bytes_received: count,
      flows_open: count,
      /** Bits per second over the last few seconds, whichever end opened the connections. */
      rate_sent_bps: count,
      rate_received_bps: count,
      /**
       * `broken`: the peer is down, or unreachable from here. `lossy`: the loss counts as a fault.
       */
      condition: z.enum(["idle", "busy", "lossy", "broken"]).optional(),
    }),
  ),
  /** The services that have an end on this peer and are not active. Requires `services.read`. */
  faults: z.array(
    z.object({ service_id: serviceId, name: z.string(), state: serviceStateSchema, reason: z.string().optional() }),
  ),
  /** The faults on this host and its paths, including the notes that the peer does not gossip. */
  problems: faults,
  /** Problems that block services on this host, and their remedies. Absent with `state`, or without a data plane. */
  findings: z.array(z.object({ part: z.string(), text: z.string() })).optional(),
  texts: z.array(z.object({ name: z.string(), text: z.string() })).optional(),
});
export type Report = z.infer<typeof reportSchema>;

const stateWith = <Code extends string, Facts extends z.ZodRawShape>(code: Code, facts: Facts) =>
  z.object({
    device: z.string(),
    code: z.literal(code),
    facts: z.object(facts),
    /** Present for an enrolled device. */
    person: deviceOwnerSchema.optional(),
    text: z.string(),
  });

const gateway = z.string();

/** Whether a device is connected, and if not, why. `gateway` is a peer's name, and `text` is the state in a sentence. */
const deviceStateSchema = z.discriminatedUnion("code", [
  stateWith("connected", { gateway, handshake_at: instant }),
  stateWith("disconnected", { gateway, handshake_at: instant }),
  /** The gateway has been running since the device got its key, and has seen no handshake with that key. */
  stateWith("never_connected", { gateway }),
  /** The gateway knows of no handshake, but may have missed or forgotten a handshake before `since`. */
  stateWith("not_seen", { gateway, since: instant }),
  /** The device of a blocked person has expired at the time of the block. */
  stateWith("expired", { expires_at: instant, handshake_at: instant.optional() }),
  /** An older network or device has the same name or address. */
  stateWith("in_conflict", { conflict: z.string(), handshake_at: instant.optional() }),
  stateWith("unknown", { gateway, cause: z.enum(["gateway_down", "no_answer", "no_dataplane"]) }),
]);
export type DeviceState = z.infer<typeof deviceStateSchema>;

/** The states of the devices at the ends of a connection. An address in the LAN behind a device counts as that device. */
export const deviceEndsSchema = z.object({
  source: deviceStateSchema.optional(),
  destination: deviceStateSchema.optional(),
  /** Present if the source device's recorded file does not route the destination into the tunnel. */
  file_warning: z
    .object({
      code: z.literal("route_missing"),
      facts: z.object({ device: z.string(), destination: z.string() }),
      text: z.string(),
    })
    .optional(),
});
export type DeviceEnds = z.infer<typeof deviceEndsSchema>;

const traceRequestSchema = z.strictObject({
  /** The client. Default: the answering host's own address in one of its networks. */
  source: addressOrDevice.optional(),
  /** May also be any other DNS name. The answering gateway asks its resolver for every name except a device's own. */
  destination: addressOrDevice,
  port: integer(1, 65535).optional(),
  protocol: choice(["tcp", "udp", "icmp"]),
  /**
   * The answering peer checks its end of this service. Default: the service that carries the connection on that peer.
   */
  service_id: serviceId.optional(),
});
export type TraceRequest = z.infer<typeof traceRequestSchema>;

const hopSchema = z.object({
  name: z.enum(["service", "entry", "link", "tunnel", "exit", "destination"]),
  /** `unknown`: the answering peer could not test the hop. */
  status: z.enum(["ok", "failing", "unknown"]),
  /** The finding and, after a failure, the remedy. */
  text: z.string(),
  ...adviceFields,
});
export type Hop = z.infer<typeof hopSchema>;

/** What a gateway's resolver answers for the destination of a trace. */
const lookupSchema = hopSchema.omit({ name: true }).extend({
  /** The name that was asked for, with its domain. */
  name: z.string(),
  /** The resolver's answer. It has the real addresses for a mapped network of the gateway's own site. */
  addresses: z.array(z.string()),
});

const traceSchema = z.object({
  source: z.string().optional(),
  /** The server's address. Absent if the destination is a name without an address. */
  destination: z.string().optional(),
  /**
   * The step before the hops, if the destination is a DNS name or a named server. If the lookup fails, the hops still test
   * the address that the cluster's records have for the name.
   */
  lookup: lookupSchema.optional(),
  /** Present at the entry if an end is a device, and if the caller has the scope `access.read`. */
  devices: deviceEndsSchema.optional(),
  service_id: serviceId.optional(),
  /** The exit gateway, if an access rule carries the connection. The service derived from a rule has no record. */
  exit: z.object({ id: peerId, name: z.string() }).optional(),
  /** In order, up to the first hop that fails. */
  hops: z.array(hopSchema),
});
export type Trace = z.infer<typeof traceSchema>;

const namedEndSchema = z.object({
  /** Absent if the cluster does not have the name. */
  type: z.enum(["server", "device", "gateway"]).optional(),
  /** As rules see them. A mapped network has its mapped addresses. */
  addresses: z.array(z.string()),
});
export type NamedEnd = z.infer<typeof namedEndSchema>;

/** Operations for diagnosis: a peer's report about itself, traces, and the dashboard. */
export const reportOperations = {
  getReport: {
    ...base,
    isAboutItself: true,
    method: "GET",
    path: "/v1/report",
    access: "peers.read",
    license: "exempt",
    summary: "The answering peer's state, its links, and what is wrong on its host",
    query: reportQuery,
    reply: reportSchema,
  },
  listDeviceStates: {
    ...base,
    method: "GET",
    path: "/v1/access/device-states",
    access: "access.read",
    summary: "Whether each device is connected, and its last handshake; the answering peer asks the gateways",
    query: deviceListQuery,
    reply: z.object({ states: z.array(deviceStateSchema), next_cursor: nextCursor }),
  },
  getAddresses: {
    ...base,
    method: "GET",
    path: "/v1/access/addresses",
    access: "access.read",
    license: "exempt",
    summary: "The addresses of a named server, a device, or a name under the cluster's domain; asks no resolver",
    query: z.strictObject({ name: addressOrDevice }),
    reply: namedEndSchema,
  },
  createDashboardLink: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/dashboard/links",
    access: "any_token",
    effect: "write",
    license: "exempt",
    summary: "A link that signs one browser in to this peer's dashboard, within 5 minutes",
    body: createDashboardLinkSchema,
    reply: dashboardLinkSchema,
    status: 201,
  },
  trace: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/trace",
    access: "any_token",
    license: "exempt",
    summary:
      "Traces a connection through the answering peer, and tests each hop; needs access.read, services.read or services.write",
    body: traceRequestSchema,
    reply: traceSchema,
  },
} as const satisfies Record<string, Operation>;
