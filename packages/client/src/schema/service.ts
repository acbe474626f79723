import { LIMITS } from "@arctic/core";
import { choiceReader, interfaceAddressReader, readRate } from "@arctic/core/readers";
import * as z from "zod";
import {
  cidr,
  instant,
  integer,
  name,
  nextCursor,
  pageQuery,
  peerId,
  queryFlag,
  readBy,
  serviceId,
  yesOrNo,
} from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { serviceStateSchema } from "./common/service-state.ts";

const routeSchema = z.object({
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
  priority: integer(-1_000_000, 1_000_000),
  weight: integer(1, 100).optional(),
  source_cidr: cidr.optional(),
  dest_cidr: cidr.optional(),
});
export type RouteInput = z.infer<typeof routeInputSchema>;

const routeInputs = z
  .array(routeInputSchema)
  .max(LIMITS.routesPerService)
  .describe("A service has at most 8 KiB, which is about 120 routes with one IPv4 network each");

const addRoutesSchema = z.strictObject({ routes: routeInputs.min(1) });
const addedRoutesSchema = z.object({ route_ids: z.array(z.int()), count: z.int() });
const routeListSchema = z.object({ routes: z.array(routeSchema), next_cursor: nextCursor });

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
export { serviceStateSchema };

const serviceSchema = z.object({
  id: serviceId,
  name: z.string(),
  source_peer_id: peerId,
  target_peer_id: peerId,
  transport_type: z.literal("tcp"),
  requires_interface: z.boolean(),
  desired_ipv4_cidr: z.string().optional(),
  desired_ipv6_cidr: z.string().optional(),
  /** The parent of the service's interface on the source host. If absent, the data plane chooses it. */
  interface_parent: z.string().optional(),
  fully_transparent: z.boolean(),
  /** Whether the rules decide between named networks and devices. If false, the service opens all ports of its routes. */
  follows_rules: z.boolean(),
  /** What the service opens beyond the rules, one line for each pair of networks. */
  opens: z.array(z.string()),
  /** The connections of rules that end, because the service leads them to a gateway that does not have their server. */
  closes: z.array(z.string()),
  /** The limit for each direction. 0 means no limit. */
  bandwidth_limit_mbps: z.int().min(0),
  routes: z.array(routeSchema),
  created_at: instant,
  /** For `If-Match`, with its quotes. It changes with the settings and the routes. */
  etag: z.string(),
  /** `missing`: an operator has not approved the service, or only part of it. */
  approval: z.enum(["approved", "missing"]),
  local_role: localRoleSchema,
  /** The state of the worse end, or `inactive` if the host of either end is down. The same on every peer. */
  state: serviceStateSchema,
  /** The state of the end on the answering peer, if there is one. */
  local_state: serviceStateSchema.optional(),
  /** The problem and its remedy. Absent if the service is active. */
  reason: z.string().optional(),
  /** When a probe last crossed the tunnel and came back, as the answering peer saw it. */
  probed_at: instant.optional(),
  /** Absent if the answering peer's data plane does not report this service. */
  traffic: trafficSchema.optional(),
});
export type Service = z.infer<typeof serviceSchema>;

const serviceListSchema = z.object({ services: z.array(serviceSchema), next_cursor: nextCursor });
const serviceListQuery = z.strictObject({
  source_peer_id: peerId.optional(),
  target_peer_id: peerId.optional(),
  requires_interface: queryFlag.optional(),
  ...pageQuery,
});

const settings = {
  name: name.optional(),
  /** Accepts Tillered Arctic's `kcp` as a synonym for `tcp`, because one transport serves both here. */
  transport_type: readBy(choiceReader(["tcp"], { kcp: "tcp" }), z.literal("tcp")).optional(),
  requires_interface: yesOrNo.optional(),
  fully_transparent: yesOrNo.optional(),
  /** Default for a new service: true. */
  follows_rules: yesOrNo.optional(),
  bandwidth_limit_mbps: readBy(readRate, z.int().min(0).max(1_000_000)).optional(),
  routes: routeInputs.optional(),
};

const linkName = z
  .string()
  .trim()
  .regex(/^\w[\w.@-]{0,14}$/, "is not an interface name, such as eth0 or eth0.10");
const ipv4Interface = readBy(interfaceAddressReader(4), z.cidrv4(), "INVALID_CIDR");
const ipv6Interface = readBy(interfaceAddressReader(6), z.string().meta({ format: "cidrv6" }), "INVALID_CIDR");

export const createServiceSchema = z.strictObject({
  ...settings,
  /** The peer where traffic enters. Defaults to the answering peer. */
  source_peer_id: peerId.optional(),
  target_peer_id: peerId,
  desired_ipv4_cidr: ipv4Interface.optional(),
  desired_ipv6_cidr: ipv6Interface.optional(),
  interface_parent: linkName.optional(),
});
export type CreateService = z.infer<typeof createServiceSchema>;

/** Absent fields stay as they are. `null` removes an address or the parent link. `routes` replaces the whole list; equal routes keep their ids. */
export const updateServiceSchema = z.strictObject({
  ...settings,
  target_peer_id: peerId.optional(),
  desired_ipv4_cidr: ipv4Interface.nullable().optional(),
  desired_ipv6_cidr: ipv6Interface.nullable().optional(),
  interface_parent: linkName.nullable().optional(),
});
export type UpdateService = z.infer<typeof updateServiceSchema>;

/** The settings that a service will have. A service that will be deleted has no routes and no interface. */
export const plannedServiceSchema = z.strictObject({
  id: serviceId,
  follows_rules: z.boolean(),
  requires_interface: z.boolean(),
  routes: z.array(routeSchema.pick({ source_cidr: true, dest_cidr: true })).max(LIMITS.routesPerService),
});
export type PlannedService = z.infer<typeof plannedServiceSchema>;

const undoQuery = z.strictObject({
  undo: z
    .string()
    .optional()
    .describe("The ids of the deletions and restrictions that the write may undo, separated by commas, or `all`"),
});

const oneService = z.strictObject({ service_id: serviceId });
const oneRoute = z.strictObject({ service_id: serviceId, route_id: z.coerce.number().int().min(1) });

/** Operations on services and their routes. */
export const serviceOperations = {
  listServices: {
    ...base,
    method: "GET",
    path: "/v1/services",
    access: "services.read",
    license: "exempt",
    summary: "All services of the cluster",
    query: serviceListQuery,
    reply: serviceListSchema,
  },
  getService: {
    ...base,
    method: "GET",
    path: "/v1/services/{service_id}",
    access: "services.read",
    summary: "One service with its routes and live state",
    params: oneService,
    reply: serviceSchema,
  },
  createService: {
    ...base,
    method: "POST",
    path: "/v1/services",
    access: "services.write",
    effect: "write",
    condition: "IfNoneMatch",
    summary: "Creates a service on its source peer; relayed to it",
    query: undoQuery,
    body: createServiceSchema,
    reply: serviceSchema,
    status: 201,
  },
  checkService: {
    ...base,
    method: "POST",
    path: "/v1/services/check",
    access: "services.write",
    license: "exempt",
    summary: "What a new service would open and close; changes nothing",
    body: createServiceSchema,
    reply: serviceSchema.pick({ opens: true, closes: true }),
  },
  updateService: {
    ...base,
    method: "PUT",
    path: "/v1/services/{service_id}",
    access: "services.write",
    effect: "write",
    condition: "IfMatch",
    summary: "Changes a service; relayed to its source peer",
    params: oneService,
    query: undoQuery,
    body: updateServiceSchema,
    reply: serviceSchema,
  },
  deleteService: {
    ...base,
    method: "DELETE",
    path: "/v1/services/{service_id}",
    access: "services.write",
    effect: "write",
    condition: "IfMatch",
    license: "exempt",
    summary: "Deletes a service; relayed to its source peer",
    params: oneService,
    reply: undefined,
    status: 204,
  },
  listRoutes: {
    ...base,
    method: "GET",
    path: "/v1/services/{service_id}/routes",
    access: "services.read",
    summary: "The routes of a service",
    params: oneService,
    query: z.strictObject(pageQuery),
    reply: routeListSchema,
  },
  addRoutes: {
    ...base,
    method: "POST",
    path: "/v1/services/{service_id}/routes",
    access: "services.write",
    effect: "write",
    condition: "IfMatch",
    summary: "Adds routes to a service",
    params: oneService,
    query: undoQuery,
    body: addRoutesSchema,
    reply: addedRoutesSchema,
    status: 201,
  },
  updateRoute: {
    ...base,
    method: "PUT",
    path: "/v1/services/{service_id}/routes/{route_id}",
    access: "services.write",
    effect: "write",
    condition: "IfMatch",
    summary: "Replaces a route",
    params: oneRoute,
    query: undoQuery,
    body: routeInputSchema,
    reply: routeSchema,
  },
  deleteRoute: {
    ...base,
    method: "DELETE",
    path: "/v1/services/{service_id}/routes/{route_id}",
    access: "services.write",
    effect: "write",
    condition: "IfMatch",
    summary: "Deletes a route",
    params: oneRoute,
    reply: undefined,
    status: 204,
  },
} as const satisfies Record<string, Operation>;
