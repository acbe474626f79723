import * as z from "zod";
import type { NetworkPlan, PlanService } from "../contract/plan.ts";
import { MAX_PEER_INDEX, MAX_SERVICE_INDEX } from "./mark.ts";

/**
 * Assigns small numbers to long ids. An id keeps its number as long as the plan contains it, even across restarts,
 * because conntrack entries contain the number. Freed numbers are reused only after the whole range has been used.
 */

const indices = z.strictObject({ next: z.int().min(1), taken: z.record(z.string(), z.int().min(1)) });

export const allocationsSchema = z.strictObject({
  peers: indices,
  services: indices,
  /** Loopback ports of services with their own interface. */
  capture_ports: indices,
});
export type Allocations = z.infer<typeof allocationsSchema>;
type Indices = z.infer<typeof indices>;

const FIRST_CAPTURE_PORT = 61_100;
const LAST_CAPTURE_PORT = 65_000;

/** The UDP port on which Pegasus exchanges STUN with other hosts. */
export const STUN_PORT = FIRST_CAPTURE_PORT;
/** The UDP port on which the data plane exchanges the probes of uplinks. */
export const UPLINK_PROBE_PORT = STUN_PORT - 1;
/** The loopback UDP port for a peer's tunnel packets while they travel over links. Indices begin at 1. */
export const packetPort = (peerIndex: number): number => FIRST_CAPTURE_PORT + peerIndex;

export const NO_ALLOCATIONS: Allocations = {
  peers: { next: 1, taken: {} },
  services: { next: 1, taken: {} },
  capture_ports: { next: FIRST_CAPTURE_PORT, taken: {} },
};

/**
 * Allocates numbers for a plan. Returns `previous` itself if nothing changes.
 *
 * If the numbers run out, a new exit gets no number, and the kernel has no rules for it. A new entry takes an exit's
 * number instead, because without rules its traffic would take the host's ordinary routes unencrypted.
 */
export function allocate(previous: Allocations, plan: NetworkPlan): Allocations {
  const rank = ({ role, service_id, peer_id }: PlanService) =>
    role === "entry" ? 0 : service_id in previous.services.taken && peer_id in previous.peers.taken ? 1 : 2;
  const services = plan.services.toSorted((a, b) => rank(a) - rank(b));
  const withInterface = plan.services.filter((service) => service.role === "entry" && service.interface !== undefined);
  const next = {
    peers: assign(
      previous.peers,
      services.map((service) => service.peer_id),
      1,
      MAX_PEER_INDEX,
    ),
    services: assign(
      previous.services,
      services.map((service) => service.service_id),
      1,
      MAX_SERVICE_INDEX,
    ),
    capture_ports: assign(
      previous.capture_ports,
      withInterface.map((service) => service.service_id),
      FIRST_CAPTURE_PORT,
      LAST_CAPTURE_PORT,
    ),
  };
  const isSame =
    next.peers === previous.peers &&
    next.services === previous.services &&
    next.capture_ports === previous.capture_ports;
  return isSame ? previous : next;
}

function assign(previous: Indices, wanted: readonly string[], first: number, last: number): Indices {
  const ids = new Set([...new Set(wanted)].slice(0, last - first + 1));
  const known = Object.keys(previous.taken);
  if (known.length === ids.size && known.every((id) => ids.has(id))) return previous;
  const taken: Record<string, number> = {};
  for (const [id, index] of Object.entries(previous.taken)) if (ids.has(id)) taken[id] = index;
  const used = new Set(Object.values(taken));
  let next = previous.next;
  for (const id of [...ids].sort()) {
    if (taken[id] !== undefined) continue;
    while (used.has(next) || next > last) next = next >= last ? first : next + 1;
    taken[id] = next;
    used.add(next);
    next = next >= last ? first : next + 1;
  }
  return { next, taken };
}
