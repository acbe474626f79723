import { describe, expect, test } from "vitest";
import { formatAddress, formatCidr } from "../../../src/base/addresses/cidr.ts";
import { decide } from "../../../src/plan/contract/decide.ts";
import { hostFactsOf } from "../../../src/plan/contract/host-facts.ts";
import type { ExitPolicy, NetworkPlan } from "../../../src/plan/contract/plan.ts";
import type { HostInfo } from "../../../src/plan/desired/host-info.ts";
import { link, PEER_B, route } from "../support/example.ts";
import { gatewayPlan, IN, ip, LINKS, leg, OUT, stateOf } from "./example.ts";

const LAN = { cidr: "10.1.0.0/24" };
const MAPPED = { ...LAN, as: "10.201.0.0/24" };

function ask(
  plan: NetworkPlan,
  text: string,
  host: Partial<HostInfo> = {},
  policy: Partial<ExitPolicy> = {},
  hasInnerNamespace = true,
) {
  const [side, source = "", destination = "", port = "443"] = text.split(" ");
  const { routes, site } = stateOf(plan, host, { hasInnerNamespace });
  const facts = hostFactsOf({ ...site, exit_policy: { allowHost: [], allow: [], sources: [], ...policy } });
  const flow = { source: ip(source), destination: ip(destination), protocol: 6, port: Number(port) };
  const verdict = decide(routes, side === "exit" ? { ...flow, from: { peerId: PEER_B } } : flow, facts);
  if (verdict.type !== "carried") return `${verdict.type}: ${verdict.reason}`;
  const way = verdict.isProxied ? "proxy" : "tunnel";
  return `${way} ${formatAddress(verdict.source)} ${formatAddress(verdict.destination)}`;
}

describe("a mapped network", () => {
  test("has its mapped addresses between the gateways, and its real ones at its site", () => {
    expect(ask(gatewayPlan(MAPPED), "entry 10.1.0.7 10.2.0.9")).toBe("proxy 10.201.0.7 10.2.0.9");
    expect(ask(gatewayPlan(MAPPED), "exit 10.2.0.9 10.201.0.7")).toBe("proxy 10.2.0.9 10.1.0.7");
  });

  test.each(["entry 10.201.0.7 10.2.0.9", "exit 10.2.0.9 10.1.0.7", "entry 10.1.0.7 10.2.0.9 22"])(
    "refuses %s",
    (flow) => {
      expect(ask(gatewayPlan(MAPPED), flow)).toMatch(/^refused/);
    },
  );

  test("hides neither the gateway nor a forbidden address", () => {
    expect(ask(gatewayPlan(MAPPED), "exit 10.2.0.9 10.201.0.1")).toMatch(/is this host itself/);
    for (const cidr of ["10.1.0.1/32", "10.201.0.1/32"])
      expect(ask(gatewayPlan(MAPPED), "exit 10.2.0.9 10.201.0.1", {}, { allowHost: [{ cidr }] })).toMatch(/^proxy/);
    const cloud = gatewayPlan({ cidr: "100.100.100.0/24", as: "10.201.0.0/24" });
    expect(ask(cloud, "exit 10.2.0.9 10.201.0.200")).toMatch(/is a metadata address/);
    const table = JSON.stringify(
      stateOf(cloud)
        .inner?.table?.()
        .sets.find(({ name }) => name === "forbidden4"),
    );
    expect(table).toContain("10.201.0.200/32");
  });

  test("is refused in both directions without a namespace", () => {
    for (const flow of ["entry 10.1.0.7 10.2.0.9", "exit 10.2.0.9 10.201.0.7"])
      expect(ask(gatewayPlan(MAPPED), flow, {}, {}, false)).toMatch(/^refused: .* no network namespace/);
  });
});

test("a gateway refuses its twin's address, whatever it allows for its own", () => {
  const plan = gatewayPlan({ ...MAPPED, twin_addresses: ["10.1.0.2"] });
  const open = { allowHost: [{ cidr: "10.1.0.0/24" }] };
  expect(ask(plan, "exit 10.2.0.9 10.201.0.2", {}, open)).toMatch(/is another gateway/);
});

test("the internet has the exit's port forwards and its uplink's neighbours, but none of its LANs", () => {
  const base = gatewayPlan(LAN, {
    address_sets: [["10.2.0.0/24"], ["192.0.0.0/3"]],
    matches: [{ sources: 0, destinations: 1 }],
  });
  const plan = { ...base, services: [leg(IN, "exit", "10.2.0.0/24", "0.0.0.0/0", { fully_transparent: false })] };
  const host = { links: [...LINKS, link("dmz0", ["198.51.100.1/24"])], routes: [route("192.0.2.0/24", "lan0")] };
  for (const to of ["203.0.113.2", "203.0.113.9", "200.1.1.1"])
    expect(ask(plan, `exit 10.2.0.9 ${to}`, host)).toMatch(/^proxy/);
  for (const to of ["198.51.100.1", "198.51.100.9", "192.0.2.9"])
    expect(ask(plan, `exit 10.2.0.9 ${to}`, host)).toMatch(/^refused/);
});

describe("a device whose rule names its own site and the internet", () => {
  const DEVICE = "10.213.0.1/32";
  const planWith = (has_internet: boolean): NetworkPlan => ({
    ...gatewayPlan(MAPPED, {
      address_sets: [[DEVICE], [MAPPED.as, "192.0.0.0/3"]],
      matches: [{ sources: 0, destinations: 1 }],
      networks: [MAPPED, { cidr: DEVICE }],
      devices: { peers: [{ public_key: "A".repeat(43), cidrs: [DEVICE] }], masqueraded: [], has_internet },
    }),
    services: has_internet ? [] : [leg(OUT, "entry", DEVICE, "0.0.0.0/0")],
  });

  test("stays at its site, although another site's route to the internet fits", () => {
    expect(ask(planWith(false), "entry 10.213.0.1 10.201.0.7")).toMatch(/a rule allows it within this site/);
    expect(ask(planWith(false), "entry 10.213.0.1 200.1.1.1")).toMatch(/^proxy/);
  });

  test.each(["10.1.0.1/32", "10.201.0.1/32", "10.201.0.0/16"])("reaches its gateway if that allows %s", (cidr) => {
    const exitPolicy = { allowHost: [{ cidr }], allow: [], sources: [] };
    for (const gateway of ["10.1.0.1", "10.201.0.1"])
      expect(ask(planWith(false), `entry 10.213.0.1 ${gateway}`, {}, exitPolicy)).toMatch(/a rule allows it/);
    const { chains = [] } = stateOf(planWith(false), {}, { exitPolicy }).host.table?.() ?? {};
    expect(chains.find(({ name }) => name === "device_input")?.rules.join()).toMatch(/ip daddr 10\.1\.0\./);
  });

  test.each(["10.1.0.0/24", MAPPED.as])("reaches both addresses of a server if exit_allow names %s", (cidr) => {
    for (const server of ["10.1.0.7", "10.201.0.7"])
      expect(ask(planWith(false), `entry 10.213.0.1 ${server}`, {}, { allow: [cidr] })).toMatch(/a rule allows it/);
    expect(ask(planWith(false), "entry 10.213.0.1 10.1.0.7", {}, { allow: ["10.9.0.0/24"] })).toMatch(/exit_allow/);
  });

  test("is not remembered as a LAN, whose route would then count as lost", () => {
    const services = [leg(IN, "exit", "10.2.0.0/24", "0.0.0.0/0")];
    expect(stateOf({ ...planWith(true), services }).exitNetworks).toEqual(["10.1.0.0/24", "203.0.113.0/24"]);
  });

  test("reaches the port forwards of its gateway, if that offers the internet", () => {
    expect(ask(planWith(true), "entry 10.213.0.1 203.0.113.2")).toMatch(/a rule allows it within this site/);
    expect(ask(planWith(true), "entry 10.213.0.1 10.1.0.1")).toMatch(/is this host itself/);
  });
});

test("a service does not get the rights of the hub's network", () => {
  const base = gatewayPlan(LAN);
  const wide = { ...leg(IN, "exit", "0.0.0.0/0", "10.0.0.0/8"), is_filtered: undefined, fully_transparent: false };
  const plan = { ...base, services: [...base.services.slice(0, 1), wide] };
  expect(ask(plan, "exit 10.1.0.7 10.2.0.9")).toMatch(/whose rules do not apply/);
  expect(ask(plan, "exit 10.1.0.7 10.1.0.9")).toMatch(/^proxy/);
});

test("TCP takes the tunnel if any rule that allows it says so", () => {
  const matches = [
    { sources: 0, destinations: 1 },
    { sources: 0, destinations: 1, ports: ["tcp/23"], proxy: false as const },
  ];
  const plan = gatewayPlan(LAN, { matches });
  expect([23, 24].map((port) => ask(plan, `entry 10.1.0.7 10.2.0.9 ${port}`).split(" ")[0])).toEqual([
    "tunnel",
    "proxy",
  ]);
});

describe("a network to which only the default route leads", () => {
  const faultsWith = (host: Partial<HostInfo>) => stateOf(gatewayPlan({ cidr: "10.42.0.0/24" }), host).site.faults;
  const uplink = LINKS.slice(1);

  test("is refused by a gateway with a LAN, which names the route", () => {
    expect(faultsWith({})).toMatchObject([
      {
        code: "no_route",
        facts: { cause: "absent", destination: "10.42.0.0/24" },
        reason: expect.stringContaining("ip route add 10.42.0.0/24"),
      },
    ]);
    expect(faultsWith({ routes: [{ ...route("10.42.0.0/24", "wan0"), selectors: [] }] })).toHaveLength(1);
  });

  test.each<[string, Partial<HostInfo>]>([
    ["a host with one link", { links: uplink }],
    ["a host whose other link is Docker's", { links: [...uplink, link("docker0", ["172.17.0.1/16"])] }],
    ["a host whose other link is Incus's", { links: [...uplink, link("incusbr0", ["10.77.0.1/24"])] }],
    ["a gateway with a route to it", { routes: [route("10.42.0.0/24", "lan0")] }],
    ["a gateway with a route around it", { routes: [route("10.0.0.0/8", "lan0")] }],
    ["a gateway with a route to a part of it", { routes: [route("10.42.0.0/25", "lan0")] }],
  ])("is served by %s", (_, host) => {
    expect(faultsWith(host)).toEqual([]);
  });
});

describe("the routes into the veth", () => {
  const routesFor = (plan: NetworkPlan, host: Partial<HostInfo> = {}) =>
    stateOf(plan, host).host.routes.flatMap(({ type, destination }) =>
      type === "unreachable" ? [] : `${type} ${destination}`,
    );

  test("cover the other addresses of mapped networks, unless this site uses them", () => {
    const plan = gatewayPlan(MAPPED, { unmapped: ["192.168.1.0/24", "192.168.2.0/24", "10.1.0.0/24"] });
    const routes = routesFor(plan, { routes: [route("192.168.2.0/23", "lan0")] });
    expect(routes.toSorted()).toEqual(
      ["10.2.0.0/24", "10.201.0.0/24", "192.168.1.0/24", "default"].map((to) => `unicast ${to}`),
    );
  });

  test("yield to a longer route by a LAN, but neither to one by an uplink nor to one in an unused table", () => {
    const part = "10.2.0.0/25";
    expect(routesFor(gatewayPlan(LAN), { routes: [route(part, "lan0")] })).not.toContain(`unicast ${part}`);
    expect(routesFor(gatewayPlan(LAN), { routes: [route(part, "wan0")] })).toContain(`unicast ${part}`);
    const guests = { ...route(part, "lan0"), selectors: [{ source: "192.168.9.0/24" }] };
    expect(routesFor(gatewayPlan(LAN), { routes: [guests] })).not.toContain(`throw ${part}`);
    expect(stateOf(gatewayPlan(LAN), { routes: [guests] }).host.rules).toContainEqual(
      expect.objectContaining({ source: "192.168.9.0/24", destination: formatCidr(guests.network) }),
    );
  });
});

describe("a visiting device's tunnel, at a site whose internet goes through another site", () => {
  const plan = {
    ...gatewayPlan(LAN, { captured: [{ source_cidr: LAN.cidr, dest_cidr: "0.0.0.0/0" }] }),
    device_endpoints: [{ address: "198.51.100.7", port: 443 }],
  };
  const exemptionsWith = (forwarding: string) =>
    stateOf(plan, { baseSysctl: () => forwarding }).host.rules.filter(({ dport }) => dport === 443);

  test("keeps the host's own routes, but TCP to the same port does not", () => {
    expect(exemptionsWith("1")).toMatchObject([{ destination: "198.51.100.7", protocol: "udp" }]);
  });

  test("is carried if the host forwards only for Arctic", () => {
    expect(exemptionsWith("0")).toEqual([]);
  });
});
