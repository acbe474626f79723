import { type Fault, type FaultCode, faultText } from "@arctic/core/faults";
import * as z from "zod";

/** Read-only queries about this host, and their results. The fields are in snake_case, as in the plan. */

const address = z.union([z.ipv4(), z.ipv6()]);
const port = z.int().min(1).max(65535);
const serviceId = z.string().regex(/^svc_[0-7][0-9A-HJKMNP-TV-Z]{25}$/);

/** A connection to follow. This host answers for its own end of the service. */
export const traceRequestSchema = z.strictObject({
  /** The client. Default: this host's own address in one of its networks. */
  source: address.optional(),
  destination: address,
  /** Ignored for ICMP. */
  port: port.optional(),
  protocol: z.enum(["tcp", "udp", "icmp"]),
  /** The service to check, for example at its exit. Default: the service whose route matches the connection here. */
  service_id: serviceId.optional(),
});
export type TraceRequest = z.infer<typeof traceRequestSchema>;

/** The places that a connection passes, in order. TCP passes `link`, and everything else `tunnel`. */
export const HOP_NAMES = ["service", "entry", "link", "tunnel", "exit", "destination"] as const;

const hopSchema = z.strictObject({
  name: z.enum(HOP_NAMES),
  /** `unknown`: this host could not test the hop. */
  status: z.enum(["ok", "failing", "unknown"]),
  /** The finding and, after a failure, the remedy. */
  text: z.string(),
  /** The parts of a text that names commands. */
  summary: z.string().optional(),
  remedies: z
    .array(z.object({ purpose: z.string(), host: z.string().optional(), argv: z.array(z.string()).readonly() }))
    .readonly()
    .optional(),
});
export type Hop = z.infer<typeof hopSchema>;

export const traceSchema = z.strictObject({
  source: address.optional(),
  /** Absent if no service takes the connection. */
  service_id: serviceId.optional(),
  hops: z.array(hopSchema),
});
export type Trace = z.infer<typeof traceSchema>;

export const inspectRequestSchema = z.strictObject({
  /** Adds the plan, the kernel's rules and the recent log. */
  with_texts: z.boolean(),
});

export const inspectionSchema = z.strictObject({
  /** Problems that block the services, and their remedies. */
  findings: z.array(
    z.strictObject({
      part: z.enum(["all", "tcp", "tunnel", "interface", "route", "exit", "speed", "nothing"]),
      text: z.string(),
    }),
  ),
  texts: z.array(z.strictObject({ name: z.string(), text: z.string() })),
});
export type Inspection = z.infer<typeof inspectionSchema>;

/** The codes of host faults. The agent's problem catalog has the severity of each code. */
export const FAULT_CODES = [
  "kernel_incomplete",
  "pegasus_failed",
  "wireguard_failed",
  "traffic_not_carried",
  "no_link",
  "no_tunnel",
  "firewall_drops",
  "port_closed",
  "uplink_open",
  "no_bbr",
  "peer_behind_vpn",
  "routing_loop",
  "replies_lost",
  "router_route_missing",
  "network_unanswered",
  "devices_failed",
  "device_port_closed",
  "table_nearly_full",
  "clock_not_kept",
  "disk_low",
  "capability_missing",
  "client_over_share",
  "module_missing",
  "optional_module_missing",
  "lan_not_probed",
  "resolver_failed",
  "resolver_port_closed",
  "resolver_port_taken",
  "forwarder_down",
  "dns_loop",
  "reverse_loop",
  "flow_log_failed",
  "sysctls_read_only",
] as const;
export type HostFaultCode = (typeof FAULT_CODES)[number];

/**
 * A fault as the control socket sends it. `code` is any string, so that an agent can pass on a code that only a newer data
 * plane knows.
 */
export const hostFaultSchema = z.object({
  code: z.string(),
  facts: z.record(z.string(), z.string()),
  /** The fault's sentence. Only the agent of the last release reads it, and requires it. */
  detail: z.string(),
  /** The other end, if the fault concerns one peer. */
  peer_id: z.string().optional(),
});
export type HostFault = z.infer<typeof hostFaultSchema> & { readonly code: HostFaultCode };

/**
 * A part of a service's traffic: everything, TCP, everything except TCP, the service's own interface, one of its routes,
 * or the path from the exit into its networks.
 */
export type Part = "all" | "tcp" | "tunnel" | "interface" | "route" | "exit";

/** An error stops a part of the traffic, a warning slows the traffic down, and `info` does neither. */
type Impact =
  | { readonly severity: "error"; readonly part: Part }
  | { readonly severity: "warning" | "info"; readonly part?: undefined };

/** A fault with the traffic that it affects. `serviceId` is absent if the fault concerns all services. */
export type ScopedFault<Code extends FaultCode = HostFaultCode> = Fault<Code> &
  Impact & { readonly serviceId?: string | undefined };

/** Marks a fault as one that stops a part of the traffic of one service, or of all services. */
export function stopping<Code extends FaultCode>(
  part: Part,
  found: Fault<Code>,
  serviceId?: string,
): ScopedFault<Code> {
  return { ...found, severity: "error", part, serviceId };
}

/** The API and the log have one field for both the severity and the part. */
export const impactText = ({ severity, part }: Impact): Inspection["findings"][number]["part"] =>
  part ?? (severity === "warning" ? "speed" : "nothing");

/** Returns a fault as the control socket sends it. `peerId` is the other end, if the fault concerns one peer. */
export function hostFaultOf({ code, facts }: Fault<HostFaultCode>, peerId?: string): HostFault {
  return { code, facts, detail: faultText({ code, facts }), ...(peerId !== undefined && { peer_id: peerId }) };
}
