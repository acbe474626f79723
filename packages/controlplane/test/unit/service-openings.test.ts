import type { PeerId } from "@arctic/core";
import { Access, type Network, networksOfDevice, type Rule } from "@arctic/core/access";
import { isInCidr, parseAddress, parseCidr } from "@arctic/core/cidr";
import { expect, test } from "vitest";
import { reachesOf } from "../../src/device-files/reaches.ts";
import { serviceMatches } from "../../src/host-plan/service-matches.ts";
import { openedBy, serviceDifference } from "../../src/plan/service-effects.ts";
import { namedIn, type ServiceTerms } from "../../src/records/service-openings.ts";

const HQ = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAV" as PeerId;
const NORTH = "peer_01BX5ZZKBKACTAV9WEVGEMMVRZ" as PeerId;
const lan = { groups: [], masquerade: false };
const OFFICE: Network = { ...lan, name: "office", cidr: "10.1.0.0/24", peer_ids: [HQ] };
const LAB: Network = { ...lan, name: "lab", cidr: "10.9.1.0/24", peer_ids: [NORTH] };
const VISITOR = networksOfDevice({ name: "visitor", peer_id: HQ, address: "10.213.0.9", groups: [] });

const named = (networks: Network[], rules: Rule[] = []) =>
  namedIn({ access: new Access([...networks, ...VISITOR], rules), deviceRange: "10.213.0.0/16" });

const service = (more: Partial<ServiceTerms> = {}): ServiceTerms => ({
  name: "wide",
  source_peer_id: HQ,
  target_peer_id: NORTH,
  follows_rules: true,
  requires_interface: false,
  routes: [{ dest_cidr: "10.9.0.0/16" }],
  ...more,
});

/** Returns the ports that the service carries between two addresses. */
function portsOf(terms: ServiceTerms, names: ReturnType<typeof named>, source: string, destination: string): string {
  const has = (cidrs: readonly string[], address: string) =>
    cidrs.some((cidr) => isInCidr(parseCidr(cidr) as never, parseAddress(address) as never));
  const matches = serviceMatches(terms, names);
  if (matches === undefined) return "all";
  const found = matches.filter(({ sources, destinations }) => has(sources, source) && has(destinations, destination));
  return found.some(({ ports }) => ports === undefined) ? "all" : found.flatMap(({ ports }) => ports).join();
}

test("between named networks, a service carries what the rules allow, and otherwise everything", () => {
  const names = named([OFFICE, LAB], [{ name: "web", from: ["office"], to: ["lab"], ports: ["tcp/443"] }]);
  expect(portsOf(service(), names, "10.1.0.5", "10.9.1.5")).toBe("tcp/443");
  expect(portsOf(service(), names, "10.1.0.5", "10.9.2.5")).toBe("all");
  expect(portsOf(service(), names, "10.7.0.5", "10.9.2.5")).toBe("all");
  expect(portsOf(service({ follows_rules: false }), names, "10.1.0.5", "10.9.1.5")).toBe("all");
  expect(openedBy(service(), names)).toEqual([
    "office (10.1.0.0/24) → the rest of 10.9.0.0/16: all ports, by the service wide",
    "any unnamed address → the rest of 10.9.0.0/16: all ports, by the service wide",
  ]);
});

test("a route without a source opens a named network to no stranger of a site with a named LAN", () => {
  const fromStranger = (terms: ServiceTerms, networks: Network[]) =>
    portsOf(terms, named(networks), "10.7.0.5", "10.9.1.5");
  const naming = service({ routes: [{ source_cidr: "10.7.0.0/24", dest_cidr: "10.9.0.0/16" }] });
  expect(fromStranger(service(), [OFFICE, LAB])).toBe("");
  expect(fromStranger(naming, [OFFICE, LAB])).toBe("all");
  expect(fromStranger(service(), [LAB])).toBe("all");
});

test.each([
  [{ routes: [{ dest_cidr: "10.9.0.0/16" }] }, ""],
  [{ routes: [{ source_cidr: "10.0.0.0/8" }] }, ""],
  [{ routes: [], requires_interface: true }, ""],
  [{ routes: [{ source_cidr: "10.213.0.0/16" }] }, "all"],
  [{ routes: [{ source_cidr: "10.213.0.9/32", dest_cidr: "10.9.0.0/16" }] }, "all"],
])("a service covers a device only if a route names it: %j", (more, ports) => {
  for (const follows_rules of [true, false]) {
    const terms = service({ ...more, follows_rules });
    expect(portsOf(terms, named([OFFICE]), "10.213.0.9", "10.9.2.5")).toBe(ports);
    expect(openedBy(terms, named([OFFICE])).some((line) => line.startsWith("visitor"))).toBe(ports === "all");
  }
});

test("a mapped LAN does not get the rules of another site with its real addresses", () => {
  const twin = { ...OFFICE, name: "twin", as: "10.200.0.0/24" };
  const far = { ...OFFICE, peer_ids: ["peer_01CX5ZZKBKACTAV9WEVGEMMVRZ" as PeerId] };
  const allowing = (from: string) => named([far, twin, LAB], [{ name: "web", from: [from], to: ["lab"] }]);
  expect(portsOf(service(), allowing("office"), "10.1.0.5", "10.9.1.5")).toBe("");
  for (const source of ["10.1.0.5", "10.200.0.5"])
    expect(portsOf(service(), allowing("twin"), source, "10.9.1.5")).toBe("all");
});

test("deleting a network lists what a service then opens", () => {
  const [before, after] = [[OFFICE, LAB], [OFFICE]].map((networks) => ({
    services: [service()],
    named: named(networks),
  }));
  const opens = ["office (10.1.0.0/24)", "any unnamed address"].map(
    (source) => `${source} → lab (10.9.1.0/24): all ports, by the service wide`,
  );
  expect(serviceDifference(before as never, after as never)).toEqual({ opens, closes: [] });
  expect(serviceDifference(after as never, before as never)).toEqual({ opens: [], closes: opens });
});

test("mapping a network opens nothing", () => {
  const [before, after] = [LAB, { ...LAB, as: "10.204.1.0/24" }].map((lab) => ({
    services: [service()],
    named: named([OFFICE, lab]),
  }));
  expect(serviceDifference(before as never, after as never)).toEqual({ opens: [], closes: [] });
});

test("what a device reaches has the exceptions, the parts and the services, but no closed gateway", () => {
  const host = { ...lan, name: "north-host", cidr: "10.214.0.1/32", peer_ids: [NORTH], own_address: true };
  const rules = [
    { name: "web", from: ["visitor"], to: ["all"], except: ["10.9.1.7/32"], ports: ["tcp/443"] },
    { name: "shell", from: ["visitor"], to: ["10.1.0.5/32"], ports: ["tcp/22"] },
  ];
  const own = service({ routes: [{ source_cidr: "10.213.0.9/32", dest_cidr: "10.8.0.0/16" }] });
  expect(reachesOf("visitor", named([OFFICE, LAB, host], rules), [own, service()])).toEqual([
    { to: "office", ports: ["tcp/443"] },
    { to: "lab", part: "except 10.9.1.7/32", ports: ["tcp/443"] },
    { to: "office", part: "only 10.1.0.5/32", ports: ["tcp/22"] },
    { to: "10.8.0.0/16", service: "wide" },
  ]);
});

test("a service that leads a rule's connections to a third gateway closes them, unless another carries them on", () => {
  const SOUTH = "peer_01BX5ZZKBKACTAV9WEVGEMMVS0" as PeerId;
  const shop: Network = { ...lan, name: "shop", cidr: "10.3.0.0/24", peer_ids: [SOUTH] };
  const names = named([OFFICE, LAB, shop], [{ name: "till", from: ["office"], to: ["shop"] }]);
  const added = (...services: ServiceTerms[]) =>
    serviceDifference({ services: [], named: names }, { services, named: names });
  const stray = service({ routes: [{ source_cidr: "10.1.0.0/24" }] });
  const line = expect.stringMatching(/^office → shop: what the rule till allows/);
  expect(added(stray).closes).toEqual([line]);
  expect(serviceDifference({ services: [stray], named: names }, { services: [], named: names }).opens).toEqual([line]);
  expect(added(service({ routes: [{ dest_cidr: "10.3.0.0/25" }] })).closes).toEqual([line]);
  expect(added(service({ routes: [{ dest_cidr: "10.0.0.0/8" }] })).closes).toEqual([]);
  const onward = service({
    name: "on",
    source_peer_id: NORTH,
    target_peer_id: SOUTH,
    routes: [{ dest_cidr: "10.3.0.0/24" }],
  });
  expect(added(stray, onward).closes).toEqual([]);
});
