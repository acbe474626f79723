import type { NetworkPlan, PlanService } from "@arctic/dataplane";
import type { Pair } from "./pair.ts";
import { PEER_A, PEER_B, planOf, planPeer, service } from "./plans.ts";

/** Plans in which the client's LAN and the server's LAN are networks, with a rule for everything and `--no-proxy`. */

export const TOWARD_B = "svc_7CX5ZZKBKACTAV9WEVGEMMVR01";

export const LANS = { a: ["10.71.1.0/24", "fd71:1::/64"], b: ["10.71.3.0/24", "fd71:3::/64"] } as const;

export function legTowardB(serviceId: string, role: "entry" | "exit", peerId: string): PlanService {
  const routes = LANS.a.map((source_cidr, at) => ({
    route_id: at + 1,
    priority: 0,
    source_cidr,
    dest_cidr: LANS.b[at],
  }));
  return service(serviceId, role, peerId, { routes, fully_transparent: true, is_filtered: true });
}

export async function networksPlan(pair: Pair, host: "a" | "b"): Promise<NetworkPlan> {
  const { id, role, other, otherId, otherAddress } = ENDS[host];
  const peer = planPeer(otherId, other, [otherAddress], await pair.client(other).identity());
  return {
    ...planOf(id, [peer], [legTowardB(TOWARD_B, role, otherId)]),
    access: {
      address_sets: [[...LANS.a], [...LANS.b]],
      matches: [{ sources: 0, destinations: 1, proxy: false }],
      captured: LANS[other].map((dest_cidr) => ({ dest_cidr })),
      networks: LANS[host].map((cidr) => ({ cidr })),
    },
  };
}

const ENDS = {
  a: { id: PEER_A, role: "entry", other: "b", otherId: PEER_B, otherAddress: "10.71.2.2" },
  b: { id: PEER_B, role: "exit", other: "a", otherId: PEER_A, otherAddress: "10.71.2.1" },
} as const;

export async function joinNetworks(pair: Pair): Promise<void> {
  for (const host of ["b", "a"] as const) await pair.client(host).apply(await networksPlan(pair, host));
  await Promise.all([pair.active("a"), pair.active("b")]);
}
