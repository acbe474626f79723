import { faultText } from "@arctic/core/faults";
import { type ConflictInput, faultsFrom } from "../../../src/monitoring/diagnose/conflict-faults.ts";
import { LINKS, ROUTED, route, routesOf, service } from "./example.ts";

const routes = [{ route_id: 1, priority: 0, dest_cidr: "10.71.3.0/24" }];
export const OFFICE = service(ROUTED, "entry", { name: "office", routes });
export const HOME = service(ROUTED, "exit", {
  name: "home",
  routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.1.0/24" }],
});

/** Returns the conflicts on a gateway with an entry. `input` overrides the defaults, which cause no conflicts. */
export function faultsOn(input: Pick<ConflictInput, "chains"> & Partial<ConflictInput>): string[] {
  return faultsFrom({
    links: LINKS,
    routes: [...routesOf(LINKS), route("0.0.0.0/0", "wan0")],
    services: [OFFICE],
    interfaces: [],
    hasVeth: true,
    pegasusPort: 61_000,
    tunnelPort: 51_840,
    hasBbr: true,
    peersBehindVpn: [],
    ...input,
  }).map((fault) => `${fault.part ?? fault.severity}: ${faultText(fault)}`);
}
