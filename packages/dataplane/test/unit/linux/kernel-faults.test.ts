import { faultText } from "@arctic/core/faults";
import { describe, expect, test } from "vitest";
import type { NetworkPlan } from "../../../src/plan/contract/plan.ts";
import { desiredFromPlan } from "../../../src/plan/desired/desired-from-plan.ts";
import type { HostInfo } from "../../../src/plan/desired/host-info.ts";
import { desiredState } from "../../../src/plan/gateway/desired-state.ts";
import { nftTable, tableParts } from "../../../src/plan/nftables/nft.ts";
import {
  CONFIG,
  hostInfoFor,
  LINKS,
  link,
  ON_LAN,
  onLan,
  PEER_B,
  peer,
  plan,
  ROUTED,
  route,
  routed,
  routesOf,
  service,
} from "../support/example.ts";

const faultsOf = (of: NetworkPlan, more: Partial<HostInfo> = {}): string[] =>
  desiredState(of, hostInfoFor(of, more), CONFIG).faults.map((found) => `${found.part}: ${faultText(found)}`);

const GATEWAY = { routes: [...routesOf(LINKS), route("0.0.0.0/0", "wan0")] };
const NAME_PARENT = "specify the parent interface with arctic services update SERVICE --interface-parent INTERFACE";
const hostOf = (of: NetworkPlan, more: Partial<HostInfo> = {}) => desiredState(of, hostInfoFor(of, more), CONFIG).host;

const tableOf = ({ table }: ReturnType<typeof hostOf>): string => (table === undefined ? "" : nftTable(table()));

test("a feasible plan has no faults", () => {
  expect(faultsOf(plan([routed("entry"), onLan("entry")]))).toEqual([]);
});

test("an interface without an address gets one by DHCP on the LAN, not on the uplink", () => {
  const of = plan([service(ON_LAN, "entry", { interface: {} })]);
  expect(faultsOf(of, GATEWAY)).toEqual([
    "all: its interface svc-EVGEMMVR2 has no address yet from DHCP on lan0: is there a DHCP server?",
  ]);
  expect(faultsOf(of, { ...GATEWAY, lacksDhcpClient: true })).toEqual([
    "all: its interface svc-EVGEMMVR2 has no address yet from DHCP on lan0: this host has no DHCP client: install the package busybox",
  ]);
  const leased = hostInfoFor(of, { ...GATEWAY, leasedCidrs: new Map([[ON_LAN, "10.71.1.77/24"]]) });
  const desired = desiredState(of, leased, CONFIG);
  expect(desired.faults).toEqual([]);
  expect(desired.host.addresses.at(-1)).toMatchObject({ link: "svc-EVGEMMVR2", cidr: "10.71.1.77/24" });
  expect(desired.host.rules.at(-1)).toMatchObject({ source: "10.71.1.77" });
});

test("an interface with DHCP needs a named parent on a host with several links and no default route", () => {
  expect(faultsOf(plan([service(ON_LAN, "entry", { interface: {} })]))).toEqual([
    `all: its interface uses DHCP, and this host cannot tell which interface is on its LAN (it has lan0, wan0): ${NAME_PARENT}`,
  ]);
});

test("an interface with DHCP uses a host's only link, but not the uplink of a gateway whose LAN is down", () => {
  const of = plan([service(ON_LAN, "entry", { interface: {} })]);
  const uplink = link("wan0", ["10.71.2.1/24"]);
  expect(faultsOf(of, { ...GATEWAY, links: [uplink] })).toEqual([expect.stringContaining("from DHCP on wan0")]);
  const links = [uplink, link("lan0", ["10.71.1.1/24"], { isUp: false })];
  expect(faultsOf(of, { ...GATEWAY, links })).toEqual([
    expect.stringContaining("lan0, the parent of its interface, is down"),
  ]);
});

test("an interface whose address is in no network of the host needs a named parent", () => {
  expect(faultsOf(plan([service(ON_LAN, "entry", { interface: { ipv4_cidr: "192.0.2.5/24" } })]))).toEqual([
    `all: no interface of this host is in the network of 192.0.2.5: ${NAME_PARENT}`,
  ]);
});

test("a named parent is used even if its network is different", () => {
  const of = plan([service(ON_LAN, "entry", { interface: { ipv4_cidr: "192.0.2.5/24", parent: "wan0" } })]);
  expect(hostOf(of).links.at(-1)).toMatchObject({ kind: "macvlan", lower: "wan0" });
});

test("a missing parent, or one that is down, is reported", () => {
  const of = (parent: string) => plan([service(ON_LAN, "entry", { interface: { ipv4_cidr: "192.0.2.5/24", parent } })]);
  expect(faultsOf(of("eth9"))).toEqual(["all: this host has no interface eth9, the parent of the service's interface"]);
  expect(faultsOf(of("wan0"), { links: [link("wan0", [], { isUp: false })] })).toEqual([
    "all: wan0, the parent of its interface, is down: ip link set wan0 up",
  ]);
});

test("an address of the host itself is not given to a service", () => {
  expect(faultsOf(plan([service(ON_LAN, "entry", { interface: { ipv4_cidr: "10.71.1.1/24" } })]))).toEqual([
    "all: 10.71.1.1/24 is already an address of lan0: give its interface another address",
  ]);
});

test("an address of another host on the LAN is not given to a service", () => {
  const of = plan([onLan("entry")]);
  const addressOwners = new Map([["10.71.1.50", "02:00:00:00:00:09"]]);
  const desired = desiredFromPlan(of, hostInfoFor(of, { addressOwners }), CONFIG);
  expect(desired.faults.map((found) => ({ ...found, reason: faultText(found) }))).toMatchObject([
    {
      serviceId: ON_LAN,
      part: "all",
      reason:
        "10.71.1.50 belongs to another host on the LAN, whose MAC is 02:00:00:00:00:09: give its interface another address",
    },
  ]);
  expect(desired.interfaces.links.map(({ kind }) => kind)).not.toContain("macvlan");
});

test("a duplicate IPv6 address is reported", () => {
  const of = plan([service(ON_LAN, "entry", { interface: { ipv6_cidr: "fd71:1::50/64" } })]);
  const held = link("svc-EVGEMMVR2", [], { isOurs: true, kind: "macvlan" });
  const addresses = [{ cidr: "fd71:1::50/64", dadFailed: true, isAutomatic: false }];
  expect(faultsOf(of, { links: [...LINKS, { ...held, addresses }] })).toEqual([
    "interface: fd71:1::50 belongs to another host on the LAN: give its interface another address",
  ]);
});

test("a foreign link with the same name is not changed", () => {
  const links = [...LINKS, link("svc-EVGEMMVR2", []), link("tempest0", [])];
  expect(faultsOf(plan([onLan("entry")]), { links })).toEqual([
    "tunnel: an interface named tempest0 already exists and belongs to another program: remove it or give it another name",
    "all: an interface named svc-EVGEMMVR2 already exists and belongs to another program: remove it or give it another name",
  ]);
});

test("a peer that is missing in the plan is a fault, but a peer without addresses is not", () => {
  const hidden = plan([routed("entry")], { peers: [{ ...peer(PEER_B, "b"), addresses: [] }] });
  expect(faultsOf(hidden)).toEqual([]);
  expect(faultsOf(plan([routed("entry")], { peers: [] }))).toEqual([
    `tunnel: nothing is known about its other end, ${PEER_B}`,
    `tcp: nothing is known about its other end, ${PEER_B}`,
  ]);
});

describe("on a kernel that cannot forward IPv6 link by link", () => {
  const settingsWith = (forwarding: string) => (path: string) => {
    if (path.endsWith("force_forwarding")) return undefined;
    if (path === "net/ipv6/conf/all/forwarding") return forwarding;
    return path === "net/ipv6/conf/wan0/accept_ra" ? "1" : "0";
  };
  const desiredWith = (forwarding: string) => {
    const of = plan([routed("entry")]);
    return hostOf(of, { baseSysctl: settingsWith(forwarding) });
  };
  const ipv6SettingsOf = ({ sysctls }: ReturnType<typeof desiredWith>): string[] =>
    sysctls
      .filter(({ path }) => path.startsWith("net/ipv6") && !path.includes("arx-0"))
      .map(({ path, value }) => `${path}=${value}`);

  test("all links forward, and those that get their route from a router keep it", () => {
    const desired = desiredWith("0");
    expect(ipv6SettingsOf(desired)).toEqual(["net/ipv6/conf/wan0/accept_ra=2", "net/ipv6/conf/all/forwarding=1"]);
    expect(tableOf(desired)).toContain('\n    meta nfproto ipv6 iifname != "arx-*" drop\n');
  });

  test("a host that already forwards keeps its settings", () => {
    const desired = desiredWith("1");
    expect(ipv6SettingsOf(desired)).toEqual([]);
    expect(tableOf(desired)).not.toContain('\n    meta nfproto ipv6 iifname != "arx-*" drop\n');
  });
});

test("a route to a network that the host is in itself is reported", () => {
  const routes = [{ route_id: 1, priority: 0, dest_cidr: "10.71.2.0/24" }];
  expect(faultsOf(plan([service(ROUTED, "entry", { routes })]))).toEqual([
    "route: its route to 10.71.2.0/24 has no effect, because this host is in that network itself, on wan0. If two sites have these addresses, map the other site's network: arctic networks update 10.71.2.0/24 --as CIDR",
  ]);
});

test("a network that the host is in wins against a wider route, and not against a narrower one", () => {
  const captureRule = (destination: string): string | undefined => {
    const of = plan([service(ROUTED, "entry", { routes: [{ route_id: 1, priority: 0, dest_cidr: destination }] })]);
    const table = nftTable(tableParts(desiredFromPlan(of, hostInfoFor(of), CONFIG).ruleset));
    return table
      .split("\n")
      .find((line) => line.includes("map @entry4"))
      ?.trim();
  };
  expect(captureRule("10.0.0.0/8")).toMatch(/^ip daddr != { 10\.71\.1\.0\/24, 10\.71\.2\.0\/24 } meta mark set /);
  expect(captureRule("10.71.1.128/25")).toMatch(/^meta mark set /);
});

test("strict reverse-path filtering is loosened only on the links that need it", () => {
  const of = plan([onLan("entry")]);
  const baseSysctl = (path: string) => (path === "net/ipv4/conf/all/rp_filter" ? "1" : "0");
  const settings = hostOf(of, { baseSysctl }).sysctls;
  expect(
    settings.filter(({ path }) => path.endsWith("rp_filter")).map(({ path, value }) => `${path}=${value}`),
  ).toEqual([
    "net/ipv4/conf/arx-0/rp_filter=2",
    "net/ipv4/conf/svc-EVGEMMVR2/rp_filter=2",
    "net/ipv4/conf/lan0/rp_filter=2",
  ]);
  expect(settings.every(({ path }) => !path.includes("/all/"))).toBe(true);
});

test("unrelated traffic is blocked only on links whose forwarding the data plane has enabled", () => {
  const of = plan([routed("entry")]);
  const baseSysctl = (path: string) => (path === "net/ipv4/conf/wan0/forwarding" ? "1" : "0");
  const closed = hostOf(of, { baseSysctl }).rules.filter(({ action }) => action === "blackhole");
  expect(closed.map(({ family, inLink }) => `${family} ${inLink}`)).toEqual(["4 lan0", "6 lan0", "6 wan0"]);
});

test("a kernel without IPv6 gets no IPv6 routes or rules, and its services say why only TCP is carried", () => {
  const of = plan([routed("entry")]);
  const baseSysctl = (path: string) => (path.includes("ipv6") ? undefined : "0");
  const { host, inner = host } = desiredState(of, hostInfoFor(of, { baseSysctl }), CONFIG);
  expect(new Set([...host.routes, ...host.rules, ...inner.routes, ...inner.rules].map(({ family }) => family))).toEqual(
    new Set([4]),
  );
  expect(faultsOf(of, { baseSysctl })).toEqual([expect.stringMatching(/^tunnel: .*remove ipv6.disable=1/)]);
});

test("an exit remembers its network, and says so when only the default route is left", () => {
  const of = plan([service(ROUTED, "exit", { routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.1.0/25" }] })]);
  const { exitNetworks } = desiredState(of, hostInfoFor(of, GATEWAY), CONFIG);
  expect(exitNetworks).toEqual(["10.71.1.0/24"]);
  const lost = { links: [link("wan0", ["10.71.2.1/24"])], routes: [route("0.0.0.0/0", "wan0")] };
  expect(faultsOf(of, lost)).toEqual([]);
  expect(faultsOf(of, { ...lost, exitNetworks })).toEqual([
    expect.stringMatching(/^exit: .* lost its route to 10.71.1.0\/24/),
  ]);
  expect(desiredState(plan([]), hostInfoFor(plan([]), { exitNetworks }), CONFIG).exitNetworks).toEqual([]);
});

test.each([
  ["names its clients", { source_cidr: "10.71.1.0/25", dest_cidr: "10.71.3.0/24" }],
  ["takes any client", { dest_cidr: "10.71.3.0/24" }],
])("an entry that %s keeps its replies off the default route after it has lost their LAN", (_, ends) => {
  const of = plan([service(ROUTED, "entry", { routes: [{ route_id: 1, priority: 0, ...ends }] })]);
  const { exitNetworks } = desiredState(of, hostInfoFor(of, GATEWAY), CONFIG);
  const lost = { links: [link("wan0", ["10.71.2.1/24"])], routes: [route("0.0.0.0/0", "wan0")], exitNetworks };
  const { chains = [] } = desiredState(of, hostInfoFor(of, lost), CONFIG).host.table?.() ?? {};
  expect(chains.find(({ name }) => name === "to_exit_networks")?.rules).toContain(
    "ip daddr { 10.71.1.0/24 } goto lost_network",
  );
});

describe("a route that is gone", () => {
  /** Whether an exit to `destination` still guards the network `gone`. */
  function isGuarded(destination: string, gone: string, lan: string, uplink: string, more?: [string, string]) {
    const of = plan([service(ROUTED, "exit", { routes: [{ route_id: 1, priority: 0, dest_cidr: destination }] })]);
    const links = [link("lan0", [lan]), link("wan0", [uplink])];
    const routes = [...routesOf(links), route("0.0.0.0/0", "wan0"), ...(more === undefined ? [] : [route(...more)])];
    const host = hostInfoFor(of, { links, routes, exitNetworks: [gone] });
    return desiredState(of, host, CONFIG).exitNetworks.includes(gone);
  }
  const UPLINK = "203.0.113.2/24";
  const OTHER_LAN = "192.168.1.1/24";

  test.each<[string, ...Parameters<typeof isGuarded>]>([
    ["a host route in a LAN", "10.8.0.0/24", "10.8.0.9/32", "10.8.0.1/24", UPLINK],
    ["a host route in the uplink's served subnet", "10.8.0.0/24", "10.8.0.9/32", OTHER_LAN, "10.8.0.1/24"],
    ["a LAN that was widened", "10.8.0.0/24", "10.8.0.0/24", "10.8.0.1/23", UPLINK],
    ["a route that was merged", "10.8.0.0/16", "10.8.1.0/24", OTHER_LAN, UPLINK, ["10.8.0.0/20", "lan0"]],
  ])("is forgotten if the site still contains it: %s", (_, ...site) => {
    expect(isGuarded(...site)).toBe(false);
  });

  test.each<[string, ...Parameters<typeof isGuarded>]>([
    ["the uplink's subnet", "10.8.0.0/24", "10.8.0.0/24", OTHER_LAN, "10.99.0.2/8"],
    ["a summary route", "10.8.0.0/16", "10.8.0.0/24", OTHER_LAN, UPLINK, ["10.0.0.0/8", "wan0"]],
    ["a VPN's half of the default route", "0.0.0.0/0", "10.8.0.0/24", OTHER_LAN, UPLINK, ["0.0.0.0/1", "tun0"]],
  ])("stays guarded if its packets would leave the site by %s", (_, ...site) => {
    expect(isGuarded(...site)).toBe(true);
  });
});

test("a lost LAN's packets may take its former interface, unless a wider route leads there too", () => {
  const of = plan([service(ROUTED, "exit", { routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.1.0/24" }] })]);
  const { exitNetworks, expectedRoutes } = desiredState(of, hostInfoFor(of, GATEWAY), CONFIG);
  const rulesWithDefaultOn = (uplink: string) => {
    const lost = { links: [], routes: [route("0.0.0.0/0", uplink)], exitNetworks, expectedRoutes };
    const { chains = [] } = desiredState(of, hostInfoFor(of, lost), CONFIG).host.table?.() ?? {};
    return chains.find(({ name }) => name === "to_exit_networks")?.rules;
  };
  const refusal = "ip daddr { 10.71.1.0/24 } goto lost_network";
  expect(rulesWithDefaultOn("wan0")).toEqual(['oifname "lan0" ip daddr { 10.71.1.0/24 } return', refusal]);
  expect(rulesWithDefaultOn("lan0")).toEqual([refusal]);
});
