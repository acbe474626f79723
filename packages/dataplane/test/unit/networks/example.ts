import { expect } from "vitest";
import { parseAddress } from "../../../src/base/addresses/cidr.ts";
import type { NetworkPlan, PlanAccess, PlanService } from "../../../src/plan/contract/plan.ts";
import type { HostConfig, HostInfo } from "../../../src/plan/desired/host-info.ts";
import { desiredState } from "../../../src/plan/gateway/desired-state.ts";
import { CONFIG, hostInfoFor, link, PEER_B, plan, route, routesOf, service } from "../support/example.ts";

/** The gateway of 10.1.0.0/24, with the remote network 10.2.0.0/24. */
export const OUT = "svc_7000000000000000000000000A";
export const IN = "svc_7000000000000000000000000B";
export const LINKS = [link("lan0", ["10.1.0.1/24"]), link("wan0", ["203.0.113.2/24"])];

export const ip = (text: string) => parseAddress(text) ?? expect.fail(`${text} is no address`);

export const leg = (
  id: string,
  role: "entry" | "exit",
  from: string | undefined,
  to: string,
  more: Partial<PlanService> = {},
) =>
  service(id, role, {
    peer_id: PEER_B,
    is_filtered: true,
    fully_transparent: true,
    routes: [{ route_id: 1, priority: 1, source_cidr: from, dest_cidr: to }],
    ...more,
  });

/** A rule lets each network reach UDP 5060 and TCP 443 of the other. */
export function gatewayPlan(network: PlanAccess["networks"][number], more: Partial<PlanAccess> = {}): NetworkPlan {
  const own = network.as ?? network.cidr;
  const ports = ["tcp/443", "udp/5060"];
  return plan([leg(OUT, "entry", undefined, "10.2.0.0/24"), leg(IN, "exit", undefined, own)], {
    access: {
      clients: { own: [own], by_peer: { [PEER_B]: ["10.2.0.0/24"] } },
      address_sets: [[own], ["10.2.0.0/24"]],
      matches: [
        { sources: 0, destinations: 1, ports },
        { sources: 1, destinations: 0, ports },
      ],
      captured: [{ dest_cidr: "10.2.0.0/24" }],
      networks: [network],
      ...more,
    },
  });
}

export function stateOf(of: NetworkPlan, host: Partial<HostInfo> = {}, config: Partial<HostConfig> = {}) {
  const links = host.links ?? LINKS;
  const routes = [...routesOf(links), route("0.0.0.0/0", "wan0"), ...(host.routes ?? [])];
  const localNetworks = ["10.1.0.1/32", "203.0.113.2/32"];
  return desiredState(of, hostInfoFor(of, { localNetworks, ...host, links, routes }), { ...CONFIG, ...config });
}
