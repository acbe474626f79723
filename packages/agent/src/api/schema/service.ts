import * as z from "zod";
import { cidr, instant, name, nextCursor, pageQuery, peerId, queryFlag, serviceId } from "./fields.ts";

export const routeSchema = z.object({
  /** Unique in its service. */
  route_id: z.int().min(1),
  /** Of several routes between the same networks, the highest priority is used first. */
  priority: z.int(),
  /** Routes between the same networks with equal priorities share their clients by weight. */
  weight: z.int().optional(),
  source_cidr: z.string().optional(),
  dest_cidr: z.string().optional(),
});
export type Route = z.infer<typeof routeSchema>;

export const routeInputSchema = z.strictObject({
  priority: z.int().min(-1_000_000).max(1_000_000),
  weight: z.int().min(1).max(100).optional(),
  source_cidr: cidr.optional(),
  dest_cidr: cidr.optional(),
});
export type RouteInput = z.infer<typeof routeInputSchema>;

export const addRoutesSchema = z.strictObject({ routes: z.array(routeInputSchema).min(1).max(256) });
export const addedRoutesSchema = z.object({ route_ids: z.array(z.int()), count: z.int() });
export const routeListSchema = z.object({ routes: z.array(routeSchema), next_cursor: nextCursor });

const count = z.int().min(0);
/** Counters since the answering peer's data plane started. `in` comes from the client, `out` goes to it. */
const trafficSchema = z.object({
  /** TCP flows and bytes that Pegasus relayed. */
  pegasus: z.object({ flows_open: count, flows_total: count, bytes_in: count, bytes_out: count }),
  /** Packets and bytes of all other traffic, which the kernel counts at the tunnel. */
  tempest: z.object({ packets_in: count, bytes_in: count, packets_out: count, bytes_out: count }),
});
export type Traffic = z.infer<typeof trafficSchema>;

/** The end of the service on the answering peer. `none`: the service connects two other peers. */
export const localRoleSchema = z.enum(["entry", "exit", "none"]);
/** The state of the end on the answering peer. `unknown` if the service has no end there. */
export const serviceStateSchema = z.enum(["active", "degraded", "inactive", "unknown"]);

export const serviceSchema = z.object({
  id: serviceId,
  name: z.string(),
  source_peer_id: peerId,
  target_peer_id: peerId,
  transport_type: z.literal("tcp"),
  requires_interface: z.boolean(),
  desired_ipv4_cidr: z.string().optional(),
  desired_ipv6_cidr: z.string().optional(),
  fully_transparent: z.boolean(),
  /** The limit for each direction. 0 means no limit. */
  bandwidth_limit_mbps: z.int().min(0),
  routes: z.array(routeSchema),
  created_at: instant,
  local_role: localRoleSchema,
  state: serviceStateSchema,
  /** The problem and its remedy. Absent if the service is active. */
  reason: z.string().optional(),
  /** Absent if the answering peer's data plane does not report this service. */
  traffic: trafficSchema.optional(),
});
export type Service = z.infer<typeof serviceSchema>;

export const serviceListSchema = z.object({ services: z.array(serviceSchema), next_cursor: nextCursor });
export const serviceListQuery = z.strictObject({
  source_peer_id: peerId.optional(),
  target_peer_id: peerId.optional(),
  requires_interface: queryFlag.optional(),
  ...pageQuery,
});

const settings = {
  name: name.optional(),
  transport_type: z.literal("tcp").optional(),
  requires_interface: z.boolean().optional(),
  fully_transparent: z.boolean().optional(),
  bandwidth_limit_mbps: z.int().min(0).max(1_000_000).optional(),
  routes: z.array(routeInputSchema).max(256).optional(),
};

export const createServiceSchema = z.strictObject({
  ...settings,
  /** The peer where traffic enters. Defaults to the answering peer. */
  source_peer_id: peerId.optional(),
  target_peer_id: peerId,
  desired_ipv4_cidr: z.cidrv4().optional(),
  desired_ipv6_cidr: z.cidrv6().optional(),
});
export type CreateService = z.infer<typeof createServiceSchema>;

/** Absent fields stay as they are. `null` removes an address. `routes` replaces the whole list; equal routes keep their ids. */
export const updateServiceSchema = z.strictObject({
  ...settings,
  target_peer_id: peerId.optional(),
  desired_ipv4_cidr: z.cidrv4().nullable().optional(),
  desired_ipv6_cidr: z.cidrv6().nullable().optional(),
});
export type UpdateService = z.infer<typeof updateServiceSchema>;
