import * as LIMITS from "../base/limits.ts";
import { parseCidr } from "../encoding/cidr.ts";
import {
  and,
  boolean,
  hasShape,
  integer,
  listOf,
  matching,
  object,
  oneOf,
  optional,
  type Shaped,
} from "../encoding/shape.ts";
import { idOf, instant } from "../identity/fields.ts";
import { kindOf } from "./define.ts";
import { cidr, interfaceAddress, label } from "./fields.ts";
import { opaqueServiceKind } from "./opaque-service.ts";

/**
 * One route of a service: the flows that it takes, by source and destination network. At least one of the two is
 * present.
 */
const routeShape = () =>
  and(
    and(
      object({
        route_id: integer(1),
        priority: integer(),
        weight: optional(integer(1, 100)),
        source_cidr: optional(cidr),
        dest_cidr: optional(cidr),
      }),
      (route) => route.source_cidr !== undefined || route.dest_cidr !== undefined,
      "a route needs a source_cidr or a dest_cidr",
    ),
    ({ source_cidr, dest_cidr }) =>
      source_cidr === undefined ||
      dest_cidr === undefined ||
      parseCidr(source_cidr)?.family === parseCidr(dest_cidr)?.family,
    "source_cidr and dest_cidr must be in the same address family",
  );

const createServiceShape = () =>
  and(
    and(
      object({
        name: label,
        target_peer_id: idOf("peer"),
        transport_type: oneOf("tcp"),
        requires_interface: boolean,
        desired_ipv4_cidr: optional(interfaceAddress(4)),
        desired_ipv6_cidr: optional(interfaceAddress(6)),
        interface_parent: optional(matching((name) => /^\w[\w.@-]{0,14}$/.test(name), "not an interface name")),
        fully_transparent: boolean,
        /** If true, the rules decide about the service's connections between named networks and devices. */
        follows_rules: optional(boolean),
        bandwidth_limit_mbps: integer(0),
        routes: listOf(routeShape(), LIMITS.routesPerService),
        created_at: instant,
      }),
      (service) => !service.fully_transparent || service.requires_interface,
      "fully_transparent needs requires_interface",
    ),
    ({ routes }) => new Set(routes.map((route) => route.route_id)).size === routes.length,
    "route ids must be unique",
  );
// Marked as pure, so that a bundler drops the schema from the published package if nothing uses it.
const serviceShape = /* @__PURE__ */ createServiceShape();

/** The body of a service record: where traffic leaves, how it is carried, and which flows it takes. */
export type ServiceBody = Shaped<typeof serviceShape>;

/** True for a body that a service record may have. Unknown fields are allowed. */
export function isServiceBody(body: unknown): body is ServiceBody {
  return hasShape(serviceShape, body);
}

/** The owner of a service record is the source peer, whose host captures the traffic. */
export const serviceKind = /* @__PURE__ */ (() => kindOf({ ...opaqueServiceKind, shape: serviceShape }))();
