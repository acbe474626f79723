/** Builds the body of a service record from a request. The CLI uses it to reject what an agent would reject. */

import { LIMITS, type ServiceBody, type ServiceId } from "@arctic/core";
import type { CreateService, RouteInput } from "./service.ts";

/** The space that a record needs besides its body. */
const RECORD_HEAD_BYTES = 512;

export function newBody(body: CreateService, id: ServiceId, createdAt: string): ServiceBody {
  return {
    name: body.name ?? id,
    target_peer_id: body.target_peer_id,
    transport_type: body.transport_type ?? "tcp",
    requires_interface: body.requires_interface ?? false,
    ...(body.desired_ipv4_cidr === undefined ? {} : { desired_ipv4_cidr: body.desired_ipv4_cidr }),
    ...(body.desired_ipv6_cidr === undefined ? {} : { desired_ipv6_cidr: body.desired_ipv6_cidr }),
    ...(body.interface_parent === undefined ? {} : { interface_parent: body.interface_parent }),
    fully_transparent: body.fully_transparent ?? false,
    ...(body.follows_rules !== false && { follows_rules: true }),
    bandwidth_limit_mbps: body.bandwidth_limit_mbps ?? 0,
    routes: (body.routes ?? []).map((route, index) => ({ route_id: index + 1, ...compact(route) })),
    created_at: createdAt,
  };
}

/** Returns the end of an error sentence if the service does not fit into a record, or `undefined` if it fits. */
export function sizeProblemOf(body: ServiceBody): string | undefined {
  const bytesWith = (count: number) =>
    Buffer.byteLength(JSON.stringify({ ...body, routes: body.routes.slice(0, count) }));
  let fitting = body.routes.length;
  while (fitting > 0 && bytesWith(fitting) > LIMITS.recordBytes - RECORD_HEAD_BYTES) fitting -= 1;
  if (fitting === body.routes.length) return undefined;
  return `is larger than a record may be (8 KiB): ${fitting} of its ${body.routes.length} routes fit, so move the others to another service`;
}

/**
 * Like `sizeProblemOf`, for a service that does not exist yet. Placeholders work, as ids and times have fixed lengths.
 */
export function sizeProblemOfNew(service: Omit<CreateService, "target_peer_id">): string | undefined {
  const ulid = "0".repeat(26);
  return sizeProblemOf(
    newBody({ ...service, target_peer_id: `peer_${ulid}` }, `svc_${ulid}`, "2026-01-01T00:00:00.000Z"),
  );
}

/** The route without fields that are `undefined`. */
export function compact({ priority, weight, source_cidr, dest_cidr }: RouteInput) {
  return {
    priority,
    ...(weight === undefined ? {} : { weight }),
    ...(source_cidr === undefined ? {} : { source_cidr }),
    ...(dest_cidr === undefined ? {} : { dest_cidr }),
  };
}
