import { by } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  Access,
  accessDifference,
  matchesAt,
  type Network,
  Policy,
  partsOf,
  type Rule,
  signPolicy,
} from "../../../src/access.ts";
import { formatCidr, type IpAddress, isInCidr, parseAddress, parseCidr } from "../../../src/encoding/cidr.ts";
import type { PeerId } from "../../../src/identity/id.ts";
import { clusterOf } from "../../support/world.ts";

const network = (name: string, cidr: string, more: Partial<Network> = {}): Network => ({
  name,
  cidr,
  peer_ids: [name as PeerId],
  groups: [],
  masquerade: false,
  ...more,
});
const NETWORKS = [
  network("hq", "10.1.0.0/24"),
  network("hq6", "fd01::/64"),
  network("north", "10.2.0.0/24", { groups: ["branches"] }),
  network("north6", "fd02::/64", { groups: ["branches"] }),
  network("south", "192.168.1.0/24", { groups: ["branches"], as: "10.3.0.0/24" }),
  network("anna", "10.213.0.1/32", { device: "anna", groups: ["staff"] }),
  network("ben", "10.213.0.2/32", { device: "ben", groups: ["staff", "guests"] }),
  network("internet", "0.0.0.0/0"),
];
const SERVERS = [{ name: "accounting", addresses: ["10.1.0.77", "fd01::77"] }];
const rule = (from: string, to: string, except?: string): Rule => ({
  name: `${from}-${to}`,
  from: from.split(","),
  to: to.split(","),
  except: except?.split(","),
});
const accessOf = (...rules: Rule[]) => new Access(NETWORKS, rules, SERVERS);
const at = (text: string) => parseAddress(text) as IpAddress;
const allows = (access: Access, source: string, destination: string): boolean =>
  access.check({ source: at(source), destination: at(destination), protocol: 6, port: 80 }).rules.length > 0;

describe("a rule with exceptions", () => {
  it("allows what it would allow without them, unless an exception has the client or the server", async () => {
    const hosts = ["10.1.0.76", "10.1.0.77", "10.1.0.200", "10.2.0.5", "10.3.0.5", "10.213.0.1", "10.213.0.2"];
    const addresses = [...hosts, "fd01::76", "fd01::77", "fd02::5", "8.8.8.8", "8.8.8.9"];
    const names = ["all", "hq", "hq6", "branches", "south", "staff", "guests", "anna", "accounting", "internet"];
    const list = (...more: string[]) =>
      fc.uniqueArray(fc.constantFrom(...names, "10.1.0.64/26", "8.8.8.0/24", ...more), { minLength: 1, maxLength: 3 });
    const plain = accessOf();
    const has = (selector: string, address: string) =>
      [parseCidr(selector) ?? plain.select(selector).addresses].flat().some((part) => isInCidr(part, at(address)));
    await fc.assert(
      fc.property(list(), list(), list("10.0.0.0/15", "8.8.8.8/32"), (from, to, except) => {
        const whole = accessOf({ name: "r", from, to });
        const access = accessOf({ name: "r", from, to, except });
        const isLeftOut = (address: string) => except.some((selector) => has(selector, address));
        const pairs = addresses.flatMap((source) => addresses.map((target) => [source, target] as const));
        expect(pairs.filter((pair) => allows(access, ...pair))).toEqual(
          pairs.filter((pair) => allows(whole, ...pair) && !pair.some(isLeftOut)),
        );
        for (const selection of access.rules.flatMap((one) => [...one.from, ...one.to])) {
          const parts = partsOf(selection);
          expect(new Set(parts.map((part) => part.network))).toEqual(new Set(selection.networks));
          if (!selection.networks[0]?.isInternet) expect(parts.map(({ cidr }) => cidr)).toEqual(selection.addresses);
        }
      }),
      { seed: 1, numRuns: 150 },
    );
  });

  it("shares no match with a rule that has the same sides and no exception", () => {
    const access = accessOf(
      { ...rule("north", "hq"), ports: ["tcp/443"] },
      { ...rule("north", "hq", "accounting"), ports: ["tcp/22"] },
      { ...rule("north", "hq", "accounting"), ports: ["tcp/23"] },
    );
    const matches = matchesAt(access.rules, new Set(access.select("hq").networks));
    expect(matches.map(({ to, ports }) => [to.addresses.length, ports?.map(({ last }) => last)])).toEqual([
      [1, [443]],
      [8, [23]],
    ]);
  });

  it("takes no more of the internet from a site's uplink than it names", () => {
    const { opens, closes } = accessDifference(accessOf(), accessOf(rule("north", "8.8.8.0/24", "8.8.8.128/25")));
    expect(opens).toEqual(["north (10.2.0.0/24) → internet (8.8.8.0/25): all ports"]);
    expect(closes).toEqual(["north (10.2.0.0/24) → its own uplink (8.8.8.0/25): all ports"]);
  });

  it("does not open a gateway's address that it leaves out", () => {
    const hosts = [{ peer_id: "hq" as PeerId, name: "paris", addresses: ["10.1.0.1", "10.1.0.2"] }];
    const access = new Access(NETWORKS, [rule("north", "paris.gateway", "10.1.0.1/32")], [], [], [], hosts);
    expect(access.rules[0]?.opens?.map(({ cidr }) => formatCidr(cidr))).toEqual(["10.1.0.2/32"]);
  });

  it("goes on if a device or a group that it leaves out is gone", () => {
    expect(allows(accessOf(rule("staff", "hq", "carla,interns")), "10.213.0.1", "10.1.0.5")).toBe(true);
  });

  it.each([
    ["a server that has lost its name", "server:ledger", []],
    ["a server whose network has moved", "ledger", [{ name: "ledger", addresses: ["10.9.0.7"] }]],
    ["a server whose name a group has taken", "guests", [{ name: "guests", addresses: ["10.1.0.7"] }]],
    ["the real addresses of a mapped network", "192.168.1.7/32", []],
  ])("allows nothing, and says why, if it leaves out %s", (_, except, servers) => {
    const given = rule("north", "all", except);
    const access = new Access(NETWORKS, [given], servers);
    expect(access.connections()).toEqual([]);
    expect(access.problemOfRule(given)).toContain(
      "allows nothing, because Arctic cannot tell which addresses its exception",
    );
  });

  it("allows nothing at a peer that has its record before the record of its server", () => {
    const { network: world, alice } = clusterOf({ alice: {} });
    const decide = (subject: Parameters<typeof signPolicy>[1], value: object) => {
      world.feed(alice, { type: "decide", records: [signPolicy(by(alice.operator, world.now), subject, value)] });
      const { rules, access } = new Policy(alice.node);
      return [rules[0]?.except, allows(access, "10.2.0.5", "10.1.0.76"), allows(access, "10.2.0.5", "10.1.0.77")];
    };
    const lan = { peer_ids: [alice.identity.peerId], groups: [], masquerade: false };
    decide("network:hq", { ...lan, cidr: "10.1.0.0/24" });
    decide("network:north", { ...lan, cidr: "10.2.0.0/24" });
    const value = { from: ["north"], to: ["hq"], except: ["server:accounting"] };
    expect(decide("rule:most", value)).toEqual([["server:accounting"], false, false]);
    expect(decide("server:accounting", { addresses: ["10.1.0.77"] })).toEqual([["accounting"], true, false]);
  });
});
