import type { Route, RouteInput, Service, UpdateService } from "@arctic/client/schema";
import { compact, newBody, sizeProblemOf } from "@arctic/client/schema";
import { batchFrom, subjectOf } from "@arctic/controlplane";
import {
  bodyOf,
  checkConditions,
  checkServiceWrite,
  fieldRefusal,
  heldServices,
  isApproved,
  jsonFromBody,
  liveService,
  liveServices,
  Refusal,
  type ServiceRecord,
  serviceEffects,
  serviceTermsOf,
} from "@arctic/controlplane/agent";
import { createId, isTombstone, type PeerId, rfc3339FromMs, type ServiceBody, type ServiceId } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { changesOfTypes } from "../../storage/history/past-changes.ts";
import { enact } from "../access/enact.ts";
import { pageOf } from "../http/page.ts";
import { throwIfRejected } from "../http/refusals.ts";
import { authorOf, type Call, type Handlers, relayTo, reply } from "./context.ts";
import { serviceEtag, serviceRecord, serviceStates } from "./service-records.ts";

export const serviceHandlers: Pick<
  Handlers,
  | "listServices"
  | "getService"
  | "createService"
  | "checkService"
  | "updateService"
  | "deleteService"
  | "listRoutes"
  | "addRoutes"
  | "updateRoute"
  | "deleteRoute"
> = {
  listServices: ({ peer, query }) => {
    const stateOf = serviceStates(peer());
    const wanted = liveServices(peer())
      .map((record) => serviceFrom(peer(), record, stateOf))
      .filter((service) => isWanted(service, query))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
    const { items, ...next } = pageOf(wanted, (item) => item.id, query);
    return reply({ services: items, ...next });
  },
  getService: ({ peer, params }) => reply(serviceFrom(peer(), serviceRecord(peer(), params.service_id))),
  createService: (call) => {
    const source = call.body.source_peer_id ?? call.peer().identity.peerId;
    if (source === call.peer().identity.peerId) return reply(createService(call, call.peer()));
    requireMember(call.peer(), source, "source_peer_id");
    return relayTo(source);
  },
  checkService: ({ peer, body }) => {
    const { name = "", source_peer_id = peer().identity.peerId, target_peer_id, routes = [] } = body;
    const { follows_rules = true, requires_interface = false } = body;
    const terms = { name, source_peer_id, target_peer_id, follows_rules, requires_interface, routes };
    return reply(serviceEffects(peer(), terms));
  },
  updateService: (call) =>
    onOwner(call, (peer, body) => {
      if (call.body.target_peer_id !== undefined) requireTarget(peer, call.body.target_peer_id);
      const record = writeService(call, call.params.service_id, merged(body, call.body));
      // The approval changes only after this reply.
      const terms = serviceTermsOf(peer.policy, record);
      const { follows_rules = terms.follows_rules } = call.body;
      return { ...serviceFrom(peer, record), follows_rules, ...serviceEffects(peer, { ...terms, follows_rules }) };
    }),
  deleteService: (call) => {
    const peer = call.peer();
    const { service_id: id } = call.params;
    const record = serviceRecord(peer, id, heldServices(peer));
    const isOwn = record.owner === peer.identity.peerId;
    let isEnded = peer.policy.approvalOf(id) === "ended";
    if (!isEnded) checkConditions(call.conditions, serviceEtag(record), `the service ${bodyOf(record).name}`);
    if (!isEnded && call.caller?.operator !== undefined) {
      enact(call, `approval:${id}`, undefined);
      isEnded = true;
    }
    // If the source cannot be asked now, it deletes the ended service when it is back.
    const canAsk = call.caller?.request !== undefined && peer.node.peers.get(record.owner)?.link !== undefined;
    if (!isOwn) return isEnded && !canAsk ? reply(undefined) : relayTo(record.owner);
    throwIfRejected(peer.feed({ type: "delete", kind: "service", id, ...authorOf(call) }));
    return reply(undefined);
  },
  listRoutes: ({ peer, params, query }) => {
    const { routes } = bodyOf(serviceRecord(peer(), params.service_id));
    const { items, ...next } = pageOf(
      routes.map(routeFrom).sort((a, b) => a.route_id - b.route_id),
      (route) => String(route.route_id).padStart(16, "0"),
      query,
    );
    return reply({ routes: items, ...next });
  },
  addRoutes: (call) =>
    onOwner(call, (_, body) => {
      const first = nextRouteId(body.routes);
      const added = call.body.routes.map((route, index) => ({ route_id: first + index, ...compact(route) }));
      writeService(call, call.params.service_id, { ...body, routes: [...body.routes, ...added] });
      return { route_ids: added.map((route) => route.route_id), count: added.length };
    }),
  updateRoute: (call) =>
    onOwner(call, (_, body) => {
      const { service_id, route_id } = call.params;
      requireRoute(body, route_id);
      const route = { route_id, ...compact(call.body) };
      const routes = body.routes.map((current) => (current.route_id === route_id ? route : current));
      writeService(call, service_id, { ...body, routes });
      return route;
    }),
  deleteRoute: (call) =>
    onOwner(call, (_, body) => {
      const { service_id, route_id } = call.params;
      requireRoute(body, route_id);
      writeService(call, service_id, {
        ...body,
        routes: body.routes.filter((current) => current.route_id !== route_id),
      });
      return undefined;
    }),
};

/** Changes the service if this peer owns it. Otherwise relays the request to the owner. */
function onOwner<N extends "updateService" | "addRoutes" | "updateRoute" | "deleteRoute", R>(
  call: Call<N>,
  act: (peer: LocalPeer, body: ServiceBody) => R,
) {
  const peer = call.peer();
  const record = serviceRecord(peer, (call.params as { service_id: ServiceId }).service_id);
  if (record.owner !== peer.identity.peerId) return relayTo<R>(record.owner);
  checkConditions(call.conditions, serviceEtag(record), `the service ${bodyOf(record).name}`);
  return reply(act(peer, bodyOf(record)));
}

function createService(call: Call<"createService">, peer: LocalPeer): Service {
  const { name } = call.body;
  const namesake = liveServices(peer).find(
    (record) => record.owner === peer.identity.peerId && bodyOf(record).name === name,
  );
  checkConditions(call.conditions, namesake && serviceEtag(namesake), `the service ${name}`);
  const { max_services } = peer.node.cluster.license;
  const count = liveServices(peer).length;
  if (count >= max_services) {
    throw new Refusal(
      "SERVICE_LIMIT_EXCEEDED",
      `the license allows ${max_services} services and the cluster has ${count}: delete one or install a larger license`,
    );
  }
  requireTarget(peer, call.body.target_peer_id);
  const now = call.context.clock.now();
  const id = createId("svc", call.context.crypto, now);
  return serviceFrom(peer, writeService(call, id, newBody(call.body, id, rfc3339FromMs(now))));
}

/**
 * Applies a change. Absent and unknown fields stay as they are, and `null` removes an address or the parent interface.
 */
function merged(current: ServiceBody, change: UpdateService): ServiceBody {
  const ipv4 = change.desired_ipv4_cidr;
  const ipv6 = change.desired_ipv6_cidr;
  return {
    ...current,
    name: change.name ?? current.name,
    target_peer_id: change.target_peer_id ?? current.target_peer_id,
    transport_type: change.transport_type ?? current.transport_type,
    requires_interface: change.requires_interface ?? current.requires_interface,
    fully_transparent: change.fully_transparent ?? current.fully_transparent,
    follows_rules: (change.follows_rules ?? current.follows_rules) || undefined,
    bandwidth_limit_mbps: change.bandwidth_limit_mbps ?? current.bandwidth_limit_mbps,
    ...(ipv4 === undefined ? {} : { desired_ipv4_cidr: ipv4 ?? undefined }),
    ...(ipv6 === undefined ? {} : { desired_ipv6_cidr: ipv6 ?? undefined }),
    ...(change.interface_parent === undefined ? {} : { interface_parent: change.interface_parent ?? undefined }),
    routes: change.routes === undefined ? current.routes : replacedRoutes(current.routes, change.routes),
  };
}

/** Equal routes keep their ids. New routes get unused ids. */
function replacedRoutes(current: ServiceBody["routes"], wanted: readonly RouteInput[]): ServiceBody["routes"] {
  const free = [...current];
  let nextId = nextRouteId(current);
  return wanted.map((route) => {
    const index = free.findIndex((candidate) => isSameRoute(candidate, route));
    const [kept] = index < 0 ? [] : free.splice(index, 1);
    if (kept !== undefined) return kept;
    nextId += 1;
    return { route_id: nextId - 1, ...compact(route) };
  });
}

function isSameRoute(current: RouteInput, route: RouteInput): boolean {
  return (
    current.priority === route.priority &&
    current.weight === route.weight &&
    current.source_cidr === route.source_cidr &&
    current.dest_cidr === route.dest_cidr
  );
}

function nextRouteId(routes: ServiceBody["routes"]): number {
  return Math.max(0, ...routes.map((route) => route.route_id)) + 1;
}

function requireRoute(body: ServiceBody, routeId: number): void {
  if (body.routes.some((route) => route.route_id === routeId)) return;
  throw new Refusal("NOT_FOUND", `the service ${body.name} has no route ${routeId}`);
}

function requireTarget(peer: LocalPeer, target: PeerId): void {
  if (target === peer.identity.peerId) {
    throw fieldRefusal("body.target_peer_id", "source and target are the same peer; choose a different target");
  }
  requireMember(peer, target, "target_peer_id");
}

function requireMember(peer: LocalPeer, id: PeerId, field: string): void {
  if (peer.isFollower(id))
    throw fieldRefusal(`body.${field}`, `${peer.nameOf(id)} runs no agent, so it carries no traffic`);
  if (peer.node.peers.isMember(id)) return;
  throw fieldRefusal(`body.${field}`, `${id} is not a member of this cluster; add it first`);
}

type Write = Pick<Call<"getService">, "peer" | "caller" | "context"> & {
  readonly query?: { readonly undo?: string | undefined } | undefined;
};

/** Throws Refusal if the write would reopen access without naming it. */
function refuseReopening({ peer: getPeer, caller, context, query }: Write, id: ServiceId, body: ServiceBody): void {
  const peer = getPeer();
  const source_peer_id = peer.identity.peerId;
  const subject = (one: ServiceBody) =>
    subjectOf("service", { ...one, id, source_peer_id, routes: one.routes.map(compact) });
  const record = liveService(peer, source_peer_id, id);
  const step = { type: "service", present: record && subject(bodyOf(record)), wanted: subject(body).settings };
  const requester = { client: authorOf({ caller }).by, command: batchFrom(caller?.batch)?.command };
  checkServiceWrite(step, requester, query?.undo?.split(",") ?? [], () => changesOfTypes(context.history, ["service"]));
}

function writeService(call: Write, id: ServiceId, body: ServiceBody): ServiceRecord {
  const peer = call.peer();
  if (body.fully_transparent && !body.requires_interface) {
    throw fieldRefusal("body.fully_transparent", "a transparent service needs requires_interface: true");
  }
  const problem = sizeProblemOf(body);
  if (problem !== undefined) throw new Refusal("INVALID_REQUEST", `the service ${body.name} ${problem}`);
  refuseReopening(call, id, body);
  const { record, rejection } = peer.write("service", id, jsonFromBody(body), authorOf(call));
  throwIfRejected(rejection);
  if (record === undefined || isTombstone(record)) throw new Error("a write answered without a live record");
  return { ...record, owner: peer.identity.peerId };
}

type Filter = Call<"listServices">["query"];

function isWanted(service: Service, query: Filter): boolean {
  return (
    (query.source_peer_id === undefined || service.source_peer_id === query.source_peer_id) &&
    (query.target_peer_id === undefined || service.target_peer_id === query.target_peer_id) &&
    (query.requires_interface === undefined || String(service.requires_interface) === query.requires_interface)
  );
}

export function serviceFrom(peer: LocalPeer, record: ServiceRecord, stateOf = serviceStates(peer)): Service {
  const body = bodyOf(record);
  const terms = serviceTermsOf(peer.policy, record);
  return {
    id: record.id as ServiceId,
    name: body.name,
    source_peer_id: record.owner,
    target_peer_id: body.target_peer_id as PeerId,
    transport_type: body.transport_type,
    requires_interface: body.requires_interface,
    ...(body.desired_ipv4_cidr === undefined ? {} : { desired_ipv4_cidr: body.desired_ipv4_cidr }),
    ...(body.desired_ipv6_cidr === undefined ? {} : { desired_ipv6_cidr: body.desired_ipv6_cidr }),
    ...(body.interface_parent === undefined ? {} : { interface_parent: body.interface_parent }),
    fully_transparent: body.fully_transparent,
    follows_rules: terms.follows_rules,
    ...serviceEffects(peer, terms),
    bandwidth_limit_mbps: body.bandwidth_limit_mbps,
    routes: body.routes.map(routeFrom),
    created_at: body.created_at,
    etag: serviceEtag(record),
    approval: isApproved(peer.policy, record) ? "approved" : "missing",
    ...stateOf(record),
  };
}

function routeFrom(route: ServiceBody["routes"][number]): Route {
  return { route_id: route.route_id, ...compact(route) };
}
