import { faultsOfDomain, forwardingRules } from "@arctic/controlplane";
import type { PeerId } from "@arctic/core";
import { Access, accessDifference, networksOfDevice } from "@arctic/core/access";
import { parseAddress } from "@arctic/core/cidr";
import { describe, expect, test } from "vitest";
import { planFromAccess } from "../../src/host-plan/plan-from-access.ts";
import { planResolver } from "../../src/host-plan/plan-resolver.ts";
import { getsResolver } from "../../src/names/resolver-users.ts";

const [HQ, LYON, OSLO, CLOUD] = ["hq", "lyon", "oslo", "cloud"] as unknown as [PeerId, PeerId, PeerId, PeerId];
const lan = (peer: PeerId, cidr: string, as?: string) => ({
  name: `${peer}-lan`,
  cidr,
  as,
  peer_ids: [peer],
  groups: [],
  masquerade: false,
});
const anna = { name: "anna", peer_id: CLOUD, address: "10.213.0.7", groups: ["staff"] };
/** Headquarters and Lyon have the same real addresses. */
const NETWORKS = [
  lan(HQ, "192.168.1.0/24", "10.201.0.0/24"),
  lan(LYON, "192.168.1.0/24", "10.202.0.0/24"),
  lan(OSLO, "10.3.0.0/24"),
  { ...lan(OSLO, "0.0.0.0/0"), name: "internet" },
  ...networksOfDevice(anna),
];
const OWN = { hq: "192.168.1.1/24", lyon: "192.168.1.1/24", oslo: "10.3.0.1/24", cloud: "203.0.113.5/24" };
const gateways = (peer: PeerId) => ({
  name: peer,
  links: [{ addresses: [OWN[peer as keyof typeof OWN]] }],
  faults: [],
});
const DC = { name: "dc", addresses: ["10.201.0.5"] };
const CORP = { name: "corp.example", to: ["dc"], reverse: true };
const access = new Access(NETWORKS, [], [DC]);
const resolverAt = (peer: PeerId) => planResolver({ access, domains: [CORP] }, peer, gateways);
const allows = (rules: Access, source: string, destination: string, port: number) =>
  rules.check({ source: parseAddress(source), destination: parseAddress(destination), protocol: 17, port } as never)
    .rules.length > 0;

describe("a gateway's resolver", () => {
  test("serves only devices before the first name, and only those whose files name it", () => {
    const policy = { access: new Access(NETWORKS, []), devices: [anna] };
    const withFile = (dns: string[]) => ({ ...policy, issuedFileOf: () => ({ dns }) }) as never;
    expect(planResolver(withFile([]), CLOUD, gateways)).toBeUndefined();
    expect(planResolver(policy as never, CLOUD, gateways)).toMatchObject({ only_devices: true });
    expect(planResolver(policy as never, OSLO, gateways)).toBeUndefined();
    expect(planResolver(withFile(["198.19.0.53"]), CLOUD, gateways)).toMatchObject({ domain: "arctic.internal" });
  });

  test("is not named in a first file while the gateway resolves no public name", () => {
    const policy = { access: new Access(NETWORKS, []), devices: [anna] };
    expect([false, true].map((lacks) => getsResolver(policy as never, anna as never, lacks))).toEqual([true, false]);
    expect(getsResolver({ ...policy, domains: [CORP] } as never, anna as never, true)).toBe(true);
  });

  test("answers with real addresses for its own site, and with mapped addresses for the others", () => {
    const answersAt = (peer: PeerId) => resolverAt(peer)?.records.map(({ name, addresses }) => `${name} ${addresses}`);
    const everywhere = ["anna 10.213.0.7", "oslo 10.3.0.1"];
    expect(new Set(answersAt(HQ))).toEqual(
      new Set(["dc 192.168.1.5", "hq 192.168.1.1", "lyon 10.202.0.1", ...everywhere]),
    );
    expect(new Set(answersAt(LYON))).toEqual(
      new Set(["dc 10.201.0.5", "hq 10.201.0.1", "lyon 192.168.1.1", ...everywhere]),
    );
  });

  test("translates a forwarder's answers as addresses of the forwarder's site", () => {
    const toHq = [{ real: "192.168.1.0/24", mapped: "10.201.0.0/24" }];
    expect(resolverAt(HQ)?.forwards).toMatchObject([{ servers: ["192.168.1.5"], aliases: [] }]);
    for (const peer of [LYON, OSLO])
      expect(resolverAt(peer)?.forwards).toMatchObject([{ servers: ["10.201.0.5"], aliases: toHq }]);
  });

  test("restricts a device without a lease to public names, and to those that a sign-in needs", () => {
    const enrolled = (name: string, address: string, has_lease: boolean) =>
      networksOfDevice({ name, address, peer_id: CLOUD, groups: ["signing-in"], person: { has_lease } });
    const networks = [...NETWORKS, ...enrolled("bob", "10.213.1.1", false), ...enrolled("eve", "10.213.1.2", true)];
    const sso = { name: "sso", addresses: ["10.3.0.9"], aliases: ["keys.corp.example"] };
    const rules = [{ name: "provider", from: ["signing-in"], to: ["10.3.0.9/32"] }];
    const delegation = { issuer: "https://ID.corp.example:8443/realm", gateways: [{ url: "https://203.0.113.5" }] };
    const policy = { access: new Access(networks, rules, [DC, sso]), domains: [CORP], delegation } as never;
    expect(planResolver(policy as never, CLOUD, gateways)?.restricted).toEqual({
      clients: ["10.213.1.1/32"],
      names: ["id.corp.example", "keys.corp.example", "sso.arctic.internal"],
    });
    expect(planResolver(policy as never, OSLO, gateways)?.restricted).toBeUndefined();
  });

  test("leaves an answer alone if it may mean either of two other sites", () => {
    const domains = [{ ...CORP, to: ["10.3.0.5"] }];
    expect(planResolver({ access, domains }, CLOUD, gateways)?.forwards[0]?.aliases).toEqual([]);
  });

  test("forwards the reverse zones whose addresses the servers know", () => {
    expect(resolverAt(HQ)?.forwards[0]?.reverse).toEqual(["192.168.1.0/24", "10.3.0.0/24"]);
    expect(resolverAt(OSLO)?.forwards[0]?.reverse).toEqual(["10.3.0.0/24"]);
    expect(resolverAt(LYON)?.forwards[0]?.reverse).toEqual(["10.3.0.0/24"]);
  });
});

describe("a forwarded domain", () => {
  test("opens only DNS, from gateways to its servers", () => {
    const opened = new Access(NETWORKS, forwardingRules(access, [CORP], gateways));
    expect(allows(opened, "10.202.0.1", "10.201.0.5", 53)).toBe(true);
    expect(allows(opened, "10.202.0.2", "10.201.0.5", 53)).toBe(false);
    expect(allows(opened, "10.202.0.1", "10.201.0.6", 53)).toBe(false);
    expect(allows(opened, "10.202.0.1", "10.201.0.5", 54)).toBe(false);
    expect(allows(opened, "10.201.0.5", "10.202.0.1", 53)).toBe(false);
  });

  test("gets the same service at both ends", () => {
    const idsAt = (self: PeerId, other: PeerId) =>
      planFromAccess(access, self, gateways, [CORP]).services.flatMap((one) =>
        one.peer_id === other ? one.service_id : [],
      );
    expect(idsAt(LYON, HQ)).toHaveLength(1);
    expect(idsAt(HQ, LYON)).toEqual(idsAt(LYON, HQ));
  });

  test("names the gateways that cannot ask its servers", () => {
    expect(faultsOfDomain(access, CORP, gateways).map(({ facts }) => `${facts.cause} ${facts.gateway}`)).toEqual([
      "gateway_without_address cloud",
    ]);
  });
});

describe("a named server in a rule", () => {
  const withServer = (addresses: string[], from = ["oslo-lan"], to = ["wiki"]) =>
    new Access(NETWORKS, [{ name: "rule", from, to }], [{ name: "wiki", addresses }]);

  test("allows the same as its addresses", () => {
    const addresses = ["10.201.0.9", "10.201.0.11", "10.202.0.9"];
    const spelled = new Access(NETWORKS, [
      { name: "rule", from: ["oslo-lan"], to: addresses.map((one) => `${one}/32`) },
    ]);
    expect(accessDifference(spelled, withServer(addresses))).toEqual({ opens: [], closes: [] });
  });

  test("takes the rule along to its new address", () => {
    expect(accessDifference(withServer(["10.201.0.9"]), withServer(["10.202.0.9"]))).toEqual({
      opens: ["oslo-lan (10.3.0.0/24) → lyon-lan (10.202.0.9/32): all ports"],
      closes: ["oslo-lan (10.3.0.0/24) → hq-lan (10.201.0.9/32): all ports"],
    });
  });

  test("never opens the internet, even if its network is deleted", () => {
    expect(allows(withServer(["8.8.8.8"]), "10.3.0.9", "8.8.8.8", 53)).toBe(false);
  });

  test("sends only itself to the internet, and not its whole network", () => {
    const { access: plan } = planFromAccess(withServer(["10.201.0.9"], ["wiki"], ["internet"]), HQ, gateways);
    expect(plan?.captured.filter(({ source_cidr }) => source_cidr)).toEqual([
      { source_cidr: "192.168.1.9/32", dest_cidr: "0.0.0.0/0" },
    ]);
  });

  test.each(["staff", "anna", "hq-lan", "all"])("cannot take over the name %s", (name) => {
    const server = { name, addresses: ["10.3.0.9"] };
    const taken = new Access(NETWORKS, [], [server]);
    expect(taken.flawOfServer(server)).toEqual({ cause: "name_taken" });
    expect(taken.select(name)).toEqual(access.select(name));
  });
});
