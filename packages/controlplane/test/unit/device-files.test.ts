import type { PeerId } from "@arctic/core";
import {
  accessFrom,
  contains,
  type Device,
  type DeviceSettings,
  type IssuedFile,
  type Network,
  type Rule,
} from "@arctic/core/access";
import { type Cidr, formatCidr, networkOf } from "@arctic/core/cidr";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type DeviceGateway,
  type FileSource,
  type FreshFile,
  freshFilesOf,
} from "../../src/device-files/fresh-file.ts";
import { outdatedReasons, revisionOf } from "../../src/device-files/outdated.ts";
import { fileWarnings } from "../../src/device-files/warnings.ts";

const HQ = "peer_hq" as PeerId;
const BRANCH = "peer_branch" as PeerId;
const LAPTOP: Device = { name: "laptop", peer_id: HQ, public_key: "key", address: "10.213.0.7", groups: ["staff"] };

/**
 * Describes a cluster by its differences from the default, which has the network `hq` and a rule from the laptop to
 * `hq`.
 */
interface Scene {
  readonly networks?: Readonly<Record<string, string | Partial<Network>>>;
  /** The destinations that the laptop may reach. */
  readonly to?: readonly string[];
  readonly rules?: readonly Rule[];
  readonly defaults?: DeviceSettings;
  readonly device?: Partial<Device>;
  readonly others?: readonly Partial<Device>[];
  readonly gateway?: Partial<DeviceGateway>;
}

function sourceOf({
  networks,
  to = ["hq"],
  rules = [],
  defaults = {},
  device,
  others = [],
  gateway,
}: Scene): FileSource {
  const changed_at = "2026-01-01T00:00:00.000Z";
  const devices = [device, ...others].map((fields) => ({ ...LAPTOP, ...fields, changed_at }));
  const lans = Object.entries({ hq: "10.21.0.0/24", ...networks }).map(([name, given]) => {
    const fields = typeof given === "string" ? { cidr: given } : (given as Network);
    return { name, peer_ids: [HQ], groups: [], masquerade: false, changed_at, ...fields };
  });
  const access = accessFrom(lans, [{ name: "own", from: ["laptop"], to }, ...rules], devices);
  const gatewayOf = (peer: PeerId) => ({
    name: peer,
    publicKey: peer,
    port: 51830,
    hosts: ["203.0.113.1"],
    uplinkAddresses: [],
    ...gateway,
  });
  return { access, devices, defaults, range: "10.213.0.0/16", gatewayOf };
}

function fileOf(scene: Scene): FreshFile {
  const source = sourceOf(scene);
  return freshFilesOf(source)(source.devices[0] as Device) as FreshFile;
}

const cidr = (text: string) => networkOf(text) as Cidr;
const routesOf = (scene: Scene) => fileOf(scene).routes.map(formatCidr);
const isRouted = (scene: Scene, address: string) =>
  fileOf(scene).routes.some((route) => contains(route, cidr(`${address}/32`)));
const INTERNET = { internet: "0.0.0.0/0" };

describe("the routes of a file", () => {
  const addresses = fc.oneof(
    fc.ipV4(),
    ...["10", "172.20", "192.168", "100.70"].map((start) =>
      fc.ipV4().map((address) => [...start.split("."), ...address.split(".")].slice(0, 4).join(".")),
    ),
  );
  const networks = fc
    .tuple(addresses, fc.integer({ min: 8, max: 30 }))
    .map(([address, prefix]) => cidr(`${address}/${prefix}`));

  test("are strictly wider than any network that the device may reach", async () => {
    await fc.assert(
      fc.property(networks, (network) => {
        const routes = fileOf({ networks: { hq: formatCidr(network) }, gateway: { hosts: ["2001:db8::1"] } }).routes;
        expect(routes.filter((route) => contains(route, network) && route.prefix < network.prefix)).toHaveLength(1);
      }),
    );
  });

  test("never capture the endpoint, and still reach its neighbours", async () => {
    await fc.assert(
      fc.property(networks, fc.integer({ min: 8, max: 32 }), addresses, (network, near, host) => {
        // The endpoint's address shares its leading bits with the network.
        const mask = (1n << BigInt(32 - near)) - 1n;
        const endpoint = {
          ...network,
          prefix: 32,
          network: (network.network & ~mask) | (cidr(`${host}/32`).network & mask),
        };
        const address = formatCidr(endpoint).replace("/32", "");
        const { routes } = fileOf({ networks: { hq: formatCidr(network) }, gateway: { hosts: [address] } });
        expect(routes.some((route) => contains(route, endpoint))).toBe(false);
        const neighbour = {
          ...endpoint,
          network: contains(network, endpoint) ? endpoint.network ^ 1n : network.network,
        };
        expect(routes.some((route) => contains(route, neighbour))).toBe(true);
      }),
    );
  });

  test("are few, and leave the usual resolvers and routers of homes and hotels alone", () => {
    const scene = { networks: { north: "10.22.0.0/24", lab: "172.24.8.0/22", shop: "192.168.20.0/24" } };
    expect(routesOf(scene)).toEqual(["10.16.0.0/12", "10.192.0.0/11", "172.24.0.0/13", "192.168.16.0/20"]);
    for (const address of ["10.0.0.1", "10.128.128.128", "172.20.0.53", "192.168.1.1", "192.168.178.1", "100.64.0.1"])
      expect(isRouted(scene, address), address).toBe(false);
  });

  test("are wider than the /24 around a small network", () => {
    expect(routesOf({ networks: { hq: "192.168.1.16/28" } })).toContain("192.168.0.0/18");
    expect(routesOf({ networks: { hq: "100.70.1.16/28" } })).toContain("100.70.0.0/23");
  });

  test("keep every address of the gateway out if the endpoint is a name", () => {
    const gateway = { hosts: ["vpn.example.com", "10.20.0.1", "10.21.0.1"], uplinkAddresses: ["198.51.100.1"] };
    const scene = { gateway, networks: INTERNET, to: ["hq", "198.51.100.0/24"] };
    expect(["10.20.0.1", "198.51.100.1", "198.51.100.2", "10.21.0.1"].map((one) => isRouted(scene, one))).toEqual([
      false,
      false,
      true,
      true,
    ]);
  });

  test("have exactly the part of the internet that a rule names", () => {
    expect(routesOf({ networks: INTERNET, to: ["198.51.100.10/32"] })).toEqual([
      "10.16.0.0/12",
      "10.192.0.0/11",
      "198.51.100.10/32",
    ]);
    for (const whole of ["internet", "0.0.0.0/0"])
      expect(routesOf({ networks: INTERNET, to: [whole] })).toEqual(["0.0.0.0/0"]);
    expect(fileOf({ networks: { six: "::/0" }, to: ["six"] }).isFullTunnel).toBe(false);
  });

  test("have a public network only if a rule connects the device with it", () => {
    const networks = { dmz: "198.51.100.0/25" };
    expect(isRouted({ networks }, "198.51.100.5")).toBe(false);
    expect(isRouted({ networks, to: ["dmz"] }, "198.51.100.5")).toBe(true);
    expect(isRouted({ networks, rules: [{ name: "in", from: ["dmz"], to: ["staff"] }] }, "198.51.100.5")).toBe(true);
  });

  test("have a mapped network's real addresses only at that network's own gateway", () => {
    const networks = { hq: { cidr: "192.168.1.0/24", as: "10.21.0.0/24" } };
    expect(["192.168.1.5", "10.21.0.5"].map((one) => isRouted({ networks }, one))).toEqual([true, true]);
    expect(["192.168.1.5", "10.21.0.5"].map((one) => isRouted({ networks, device: { peer_id: BRANCH } }, one))).toEqual(
      [false, true],
    );
  });

  test("have the LAN behind another router, but not the device's own", () => {
    const router = { network: "192.168.88.0/24" };
    expect(isRouted({ device: router }, "192.168.88.5")).toBe(false);
    expect(isRouted({ others: [{ ...router, name: "shop", address: "10.213.0.8" }] }, "192.168.88.5")).toBe(true);
  });
});

describe("a device's own settings", () => {
  const defaults = {
    routes: ["10.0.0.0/8"],
    dns: ["10.21.0.53"],
    search_domains: ["corp.example"],
    endpoint: "a.example:1",
    mtu: 1400,
  };

  test("override the defaults one by one", () => {
    expect(fileOf({ defaults, device: { mtu: 1300, dns: ["10.21.0.54"] } })).toMatchObject({
      routes: [cidr("10.0.0.0/8")],
      dns: ["10.21.0.54"],
      searchDomains: ["corp.example"],
      endpoint: "a.example:1",
      mtu: 1300,
    });
  });

  test("can turn a default off, and search domains go with the resolvers", () => {
    expect(fileOf({ defaults, device: { routes: [], dns: [] } })).toMatchObject({
      areRoutesDerived: true,
      dns: [],
      searchDomains: [],
    });
  });

  test("cannot make a full tunnel too narrow for its IPv6 address", () => {
    expect(fileOf({ device: { mtu: 1200, routes: ["0.0.0.0/0"] } }).mtu).toBe(1280);
  });
});

function reasonsFor(before: Scene, after: Scene): string[] {
  const { gateway, endpoint, routes, dns, searchDomains, mtu } = fileOf(before);
  const issued: IssuedFile = {
    ...LAPTOP,
    gateway_key: gateway.publicKey,
    endpoint,
    routes: routes.map(formatCidr),
    dns,
    search_domains: searchDomains,
    mtu,
  };
  return outdatedReasons(issued, fileOf(after), after.device?.address ?? LAPTOP.address).map(({ code }) => code);
}

const FAR = { far: "172.24.0.0/24" };
const PORTAL = { networks: INTERNET, to: ["hq", "198.51.100.10/32"] };
const FULL = { networks: INTERNET, to: ["hq", "internet"] };

test.each<[string, Scene, Scene, string[]]>([
  ["a network inside a summary", {}, { networks: { lab: "10.22.5.0/24" }, to: ["hq", "lab"] }, []],
  ["a network elsewhere without a rule", {}, { networks: FAR }, []],
  ["a deleted private network", { networks: FAR, to: ["far"] }, {}, []],
  ["a larger MTU", {}, { defaults: { mtu: 1420 } }, []],
  [
    "resolvers in another order",
    { defaults: { dns: ["1.1.1.1", "9.9.9.9"] } },
    { defaults: { dns: ["9.9.9.9", "1.1.1.1"] } },
    [],
  ],
  ["a name beside the gateway's public address", {}, { gateway: { hosts: ["203.0.113.1", "a.example"] } }, []],
  ["a new network under a full tunnel", FULL, { networks: { ...INTERNET, ...FAR }, to: ["far", "internet"] }, []],
  ["a rule to a network elsewhere", {}, { networks: FAR, to: ["far"] }, ["routes_missing"]],
  [
    "a rule from a network elsewhere",
    {},
    { networks: FAR, rules: [{ name: "in", from: ["far"], to: ["staff"] }] },
    ["routes_missing"],
  ],
  ["a mapping", {}, { networks: { hq: { cidr: "10.21.0.0/24", as: "172.24.0.0/24" } } }, ["routes_missing"]],
  ["a rule to a public address", {}, PORTAL, ["routes_missing"]],
  ["a rule to the internet", {}, FULL, ["routes_missing"]],
  ["the end of a rule to a public address", PORTAL, {}, ["routes_surplus"]],
  ["the end of a rule to the internet", FULL, {}, ["routes_surplus"]],
  ["narrower routes by hand", {}, { defaults: { routes: ["10.20.0.0/15"] } }, ["routes_surplus"]],
  ["a network as wide as its summary", {}, { networks: { hq: "10.16.0.0/12" } }, ["routes_too_narrow"]],
  ["another gateway", {}, { device: { peer_id: BRANCH } }, ["gateway_key_changed"]],
  ["another endpoint", {}, { defaults: { endpoint: "a.example:443" } }, ["endpoint_changed"]],
  [
    "a public address beside a private one",
    { gateway: { hosts: ["192.168.9.1"] } },
    { gateway: { hosts: ["192.168.9.1", "203.0.113.1"] } },
    ["endpoint_changed"],
  ],
  ["another address", {}, { device: { address: "10.213.0.9" } }, ["address_changed"]],
  ["a resolver", {}, { defaults: { dns: ["10.21.0.53"] } }, ["dns_changed"]],
  ["a smaller MTU", {}, { device: { mtu: 1200 } }, ["mtu_lowered"]],
])("after %s, a file has these reasons to be outdated", (_, before, after, reasons) => {
  expect(reasonsFor(before, after)).toEqual(reasons);
});

test("a file's revision changes with the networks, but not with other devices or rules between private networks", () => {
  const revision = (scene: Scene) => revisionOf(fileOf(scene));
  expect(revision({ networks: { lab: "10.22.5.0/24" } })).not.toBe(revision({}));
  expect(revision({ others: [{ name: "phone", address: "10.213.0.8" }], to: ["staff"] })).toBe(revision({}));
});

const dns = (resolver: string) => ({ defaults: { dns: [resolver] } });
const WEB_ONLY = { to: ["nothing"], rules: [{ name: "web", from: ["staff"], to: ["hq"], ports: ["tcp/80"] }] };

test.each<[string, Scene, string[]]>([
  ["nothing wrong", dns("10.21.0.53"), []],
  ["a public resolver outside the tunnel", dns("9.9.9.9"), []],
  [
    "a resolver at its real address",
    { networks: { hq: { cidr: "192.168.1.0/24", as: "10.21.0.0/24" } }, ...dns("192.168.1.53") },
    [],
  ],
  ["a full tunnel with a resolver", { ...FULL, ...dns("9.9.9.9") }, []],
  ["a rule to a public address", PORTAL, []],
  ["a private endpoint", { gateway: { hosts: ["192.168.178.2"] } }, ["endpoint_private"]],
  ["an endpoint behind a carrier's NAT", { gateway: { hosts: ["100.72.0.9"] } }, ["endpoint_private"]],
  ["a private IPv6 endpoint", { gateway: { hosts: ["fd00::1"] } }, ["endpoint_private"]],
  ["a local name", { defaults: { endpoint: "gateway.local:51830" } }, ["endpoint_private"]],
  ["an endpoint inside a network", { gateway: { hosts: ["10.21.0.1"] } }, ["endpoint_private", "endpoint_in_network"]],
  [
    "one endpoint for two gateways",
    { defaults: { endpoint: "a.example:1" }, others: [{ name: "phone", address: "10.213.0.8", peer_id: BRANCH }] },
    ["endpoint_shared"],
  ],
  ["a full tunnel without a resolver", FULL, ["resolver_missing"]],
  ["an IPv6 resolver in a full tunnel", { ...FULL, ...dns("2001:db8::53") }, ["resolver_unreachable ipv6"]],
  ["a resolver without a route", dns("172.24.0.53"), ["resolver_unreachable no_route"]],
  ["a resolver in no network", dns("10.22.0.53"), ["resolver_unreachable no_network"]],
  ["a resolver without a rule", { ...WEB_ONLY, ...dns("10.21.0.53") }, ["resolver_unreachable no_rule"]],
  ["a resolver that the gateway refuses", dns("10.21.0.1"), ["resolver_unreachable refused"]],
  [
    "a full tunnel without a rule",
    { defaults: { routes: ["0.0.0.0/0"], dns: ["10.21.0.53"] } },
    ["routes_not_allowed"],
  ],
  ["a summary beyond a private block", { networks: { hq: "192.168.0.0/16" } }, ["routes_not_allowed"]],
])("a file with %s has these warnings", (_, scene, expected) => {
  const source = sourceOf(scene);
  const isCarried = ({ destination }: { destination: { value: bigint } }) =>
    destination.value !== cidr("10.21.0.1/32").network;
  const warnings = fileWarnings(source, source.devices[0] as Device, fileOf(scene), isCarried);
  expect(warnings.map(({ code, facts }) => [code, facts.cause ?? []].flat().join(" "))).toEqual(expected);
});

test("devices share a derived file only if the same rules apply to them", () => {
  const others = [
    { name: "phone", address: "10.213.0.8" },
    { name: "tablet", address: "10.213.0.9" },
  ];
  const source = sourceOf({ others, rules: WEB_ONLY.rules });
  const [laptop, phone, tablet] = source.devices.map(freshFilesOf(source));
  expect(phone).toBe(tablet);
  expect(phone).not.toBe(laptop);
});

describe("a file in a cluster with names", () => {
  const namedFileOf = (scene: Scene): FreshFile => {
    const source = { ...sourceOf(scene), resolverDomainOf: () => "arctic.internal" };
    return freshFilesOf(source)(source.devices[0] as Device) as FreshFile;
  };

  test.each([{}, { defaults: { routes: ["10.0.0.0/8"] } }])("uses and routes its gateway's resolver: %j", (scene) => {
    const file = namedFileOf(scene);
    expect(file).toMatchObject({ dns: ["198.19.0.53"], searchDomains: ["arctic.internal"] });
    expect(file.routes.map(formatCidr)).toContain("198.19.0.53/32");
  });

  test.each([{ defaults: { dns: ["10.21.0.5"] } }, { device: { dns: [] } }])(
    "is unchanged by names with %j",
    (scene) => {
      const { gateway: _, ...file } = fileOf(scene);
      expect(namedFileOf(scene)).toMatchObject(file);
    },
  );
});
