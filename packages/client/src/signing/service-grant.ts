/**
 * Computes what an operator approves by changing a service: the settings that the request names, and nothing that the
 * source peer adds. Both the client and the agent use it, depending on which of them has the operator's key.
 */
import type { ServiceId } from "@arctic/core";
import type { Grant } from "../schema/access.ts";
import { type BodyOf, OPERATIONS, type OperationName, type ReplyOf } from "../schema/operations.ts";
import type { RouteInput } from "../schema/service.ts";

/** A request that was carried out. */
export interface ServiceWrite {
  readonly name: OperationName;
  readonly params?: Readonly<Record<string, unknown>> | undefined;
  /** The request body as it was sent. */
  readonly body?: unknown;
  readonly reply: unknown;
}

/** Returns `undefined` if the request changes nothing that needs an approval. */
export function grantOf(write: ServiceWrite): { readonly serviceId: ServiceId; readonly grant: Grant } | undefined {
  const grant = grantIn(write);
  if (grant === undefined || Object.values(grant).every((value) => value === undefined)) return undefined;
  return { serviceId: (write.params?.service_id ?? (write.reply as { id: string }).id) as ServiceId, grant };
}

/** Updates a write's reply after its approval. `isApproved`: whether the changed service is now fully approved. */
export function withApproval({ name, reply }: ServiceWrite, isApproved: boolean): unknown {
  const isCovered = name === "createService" || (name === "updateService" && isApproved);
  return isCovered ? { ...(reply as object), approval: "approved" } : reply;
}

function grantIn({ name, params, body = {}, reply }: ServiceWrite): Grant | undefined {
  const route_id = Number(params?.route_id);
  switch (name) {
    case "createService": {
      const request = OPERATIONS.createService.body.parse(body);
      const service = reply as ReplyOf<"createService">;
      const source_peer_id = request.source_peer_id ?? service.source_peer_id;
      return {
        ...settingsOf({ routes: [], ...request }, service),
        source_peer_id,
        follows_rules: request.follows_rules,
      };
    }
    case "updateService": {
      const request = OPERATIONS.updateService.body.parse(body);
      return { ...settingsOf(request, reply as ReplyOf<"updateService">), follows_rules: request.follows_rules };
    }
    case "addRoutes": {
      const { route_ids } = reply as ReplyOf<"addRoutes">;
      const { routes } = OPERATIONS.addRoutes.body.parse(body);
      return { changed_routes: routes.map((route, at) => numbered(route, route_ids[at] ?? 1)) };
    }
    case "updateRoute":
      return { changed_routes: [numbered(OPERATIONS.updateRoute.body.parse(body), route_id)] };
    case "deleteRoute":
      return { changed_routes: [{ route_id }] };
    default:
      return undefined;
  }
}

function settingsOf(request: BodyOf<"updateService">, service: ReplyOf<"updateService">): Grant {
  const { target_peer_id, requires_interface, fully_transparent, desired_ipv4_cidr, desired_ipv6_cidr } = request;
  const isAsked = (route: RouteInput) =>
    request.routes?.some((asked) => asked.source_cidr === route.source_cidr && asked.dest_cidr === route.dest_cidr);
  const routes = request.routes && service.routes.filter(isAsked).map((route) => numbered(route, route.route_id));
  return { target_peer_id, requires_interface, fully_transparent, desired_ipv4_cidr, desired_ipv6_cidr, routes };
}

/** Returns the grant that approves the whole service in its current state. */
export function grantOfWhole(service: ReplyOf<"getService">): Grant {
  const { source_peer_id, desired_ipv4_cidr = null, desired_ipv6_cidr = null } = service;
  return { ...settingsOf(service, service), source_peer_id, desired_ipv4_cidr, desired_ipv6_cidr };
}

function numbered({ source_cidr, dest_cidr }: RouteInput, route_id: number) {
  return { route_id, source_cidr, dest_cidr };
}
