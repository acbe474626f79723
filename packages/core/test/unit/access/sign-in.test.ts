import { by } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { faultsOfRule, keyTarget, Policy, removalSubject, type Subject, signPolicy } from "../../../src/access.ts";
import { parseAddress } from "../../../src/encoding/cidr.ts";
import { DELEGATION, ENROLMENTS, enrolledNameOf, groupsForClaims, personIdOf } from "../../../src/internal.ts";
import { type LiveRecord, VERSION_PER_MS } from "../../../src/registry/record.ts";
import { clusterOf } from "../../support/world.ts";

const { network, alice, bob, carol } = clusterOf({ alice: {}, bob: {}, carol: {} });
const [HQ, GATEWAY, STRANGER] = [alice, bob, carol].map(({ identity }) => identity.peerId) as [never, never, never];
const NOW = Math.floor(network.now / 1000) * 1000;
const HOUR = 3600;
const ISSUER = "https://id.example";
const [ANNA, BEN] = ["anna", "ben"].map((subject) => personIdOf(ISSUER, subject)) as [string, string];
const keyOf = (number: number) => `${String(number).padStart(42, "k")}A`;
const TERMS = {
  issuer: ISSUER,
  client_id: "arctic",
  scopes: ["openid"],
  gateways: [{ peer_id: GATEWAY, url: "https://vpn.example" }],
  groups: [{ group: "staff" }, { group: "finance", claim: "groups", value: "Finance" }],
  devices_per_person: 2,
  lease_seconds: HOUR,
  range: "10.213.0.0/16",
};

/** Each rule opens one port of headquarters. */
const FROM_BY_PORT = {
  1: "staff",
  2: "finance",
  3: "admins",
  4: "signing-in",
  5: "10.213.0.5/32",
  6: "pinned",
  7: "all",
  8: "boss",
  9: enrolledNameOf(ANNA, "laptop"),
};
const OPERATORS: Record<string, object | undefined> = {
  [DELEGATION]: TERMS,
  "network:hq": { cidr: "10.1.0.0/24", peer_ids: [HQ], groups: [], masquerade: false },
  "device:boss": { peer_id: HQ, public_key: keyOf(1), address: "10.213.0.1", groups: ["admins"] },
  "server:pinned": { addresses: ["10.213.0.6"] },
  ...Object.fromEntries(
    Object.entries(FROM_BY_PORT).map(([port, from]) => [
      `rule:r${port}`,
      { from: [from], to: ["hq"], ports: [`tcp/${port}`] },
    ]),
  ),
};

const signed = new Map<string, unknown>();

function policyWith(enrolments: readonly object[], decisions: typeof OPERATORS = {}, now = NOW): Policy {
  const records = Object.entries({ ...OPERATORS, ...decisions }).map(([subject, value]) => {
    const key = JSON.stringify([subject, value]);
    if (!signed.has(key)) signed.set(key, signPolicy(by(alice.operator, network.now), subject as Subject, value));
    return signed.get(key);
  });
  const live = (kind: string) => [...({ policy: records, [ENROLMENTS]: enrolments }[kind] ?? [])] as LiveRecord[];
  return new Policy({ registry: { live }, cluster: alice.node.cluster }, now);
}

const published = (id: string, body: object, owner = GATEWAY) => ({ id, owner, version: NOW * VERSION_PER_MS, body });
const withPeople = (people: readonly object[], owner = GATEWAY, issuer = ISSUER) =>
  published("0", { issuer, people, files: [] }, owner);
const device = (number: number, label = "laptop") => ({
  label,
  public_key: keyOf(number),
  address: `10.213.0.${number}`,
  enrolled_at: number,
});
const anna = { id: ANNA, name: "Anna", groups: ["staff"], until: NOW / 1000 + 600, devices: [device(9)] };

function openPorts({ access }: Policy, address = "10.213.0.9"): number[] {
  const ends = { source: parseAddress(address), destination: parseAddress("10.1.0.10"), protocol: 6 };
  return Object.keys(FROM_BY_PORT)
    .map(Number)
    .filter((port) => access.check({ ...ends, port } as never).rules.length > 0);
}

describe("an enrolled device", () => {
  it("has its groups and its name while the lease lasts, and then only what a sign-in needs", () => {
    const policy = policyWith([withPeople([anna])]);
    expect(openPorts(policy)).toEqual([1, 4, 9]);
    expect(policy.validUntil).toBe(NOW + 600_000);
    expect(policy.devices.map(({ name }) => name)).toEqual(["boss"]);
    expect(openPorts(policyWith([withPeople([anna])], {}, policy.validUntil))).toEqual([4]);
  });

  it("follows the common lease, which cannot outlast the delegation's", () => {
    const records = [withPeople([{ ...anna, until: undefined }]), published("lease", { until: NOW / 1000 + 9 * HOUR })];
    expect(policyWith(JSON.parse(JSON.stringify(records))).validUntil).toBe(NOW + HOUR * 1000);
  });

  it.each([
    ["the delegation is deleted", { [DELEGATION]: undefined }],
    [
      "its gateway leaves the delegation",
      { [DELEGATION]: { ...TERMS, gateways: [{ ...TERMS.gateways[0], peer_id: HQ }] } },
    ],
    ["the issuer changes", { [DELEGATION]: { ...TERMS, issuer: "https://other.example" } }],
    ["its person is blocked", { [`block:${ANNA}`]: {} }],
    ["its key is revoked", { [removalSubject(keyTarget(keyOf(9)), HQ)]: undefined }],
  ])("ends if %s", (_, decisions) => {
    expect(openPorts(policyWith([withPeople([anna])], decisions))).toEqual([]);
  });

  it.each([
    ["deleted", undefined],
    ["without its gateway", { ...TERMS, gateways: [{ ...TERMS.gateways[0], peer_id: HQ }] }],
    ["with another issuer", { ...TERMS, issuer: "https://other.example" }],
  ])("does not return if the delegation was %s while its gateway was off", (_, between) => {
    const sign = (value: object | undefined, at: number) =>
      signPolicy(by(alice.operator, network.now + at), DELEGATION, value);
    const policy = [sign(TERMS, 1), sign(between, 2), sign(TERMS, 3)];
    const devicesUnder = (at: number) => {
      const delegation = { cluster_id: alice.node.cluster.id, version: policy[at]?.version };
      const people = published("0", { issuer: ISSUER, delegation, people: [anna], files: [] });
      const live = (kind: string) => [...({ policy, [ENROLMENTS]: [people] }[kind] ?? [])] as LiveRecord[];
      return new Policy({ registry: { live }, cluster: alice.node.cluster }, NOW).allDevices.length;
    };
    expect([devicesUnder(0), devicesUnder(2)]).toEqual([0, 1]);
  });

  it("may be named in a rule by an empty group, or without a lease", () => {
    const { access, rules } = policyWith([withPeople([{ ...anna, until: 0 }])]);
    const gateways = () => ({ name: "", links: [], faults: [] });
    const faulty = rules.filter((rule) => faultsOfRule(rule, access, gateways).length > 0);
    expect(faulty.map(({ name }) => name)).toEqual(["r5", "r6", "r7"]);
  });
});

it("no gateway gains more than the delegation gives, whatever it publishes", async () => {
  const devices = fc.record({
    label: fc.constantFrom("laptop", "boss", "admins", "x"),
    public_key: fc.integer({ min: 1, max: 9 }).map(keyOf),
    address: fc.constantFrom("10.213.0.1", "10.213.0.5", "10.213.0.6", "10.213.0.9", "10.1.0.7", "10.9.0.1", "8.8.8.8"),
    enrolled_at: fc.nat(3),
  });
  const people = fc.record({
    id: fc.constantFrom(ANNA, BEN),
    name: fc.constant("somebody"),
    groups: fc.subarray(["staff", "finance", "admins", "hq", "all", "pinned", "boss"]),
    until: fc.constantFrom(0, NOW / 1000 + 60, 2 ** 36),
    devices: fc.array(devices, { maxLength: 5 }),
  });
  const records = fc.uniqueArray(
    fc
      .tuple(fc.nat(2), fc.constantFrom(GATEWAY, GATEWAY, STRANGER), fc.array(people, { maxLength: 2 }))
      .map(([id, owner, list]) => ({ ...withPeople(list, owner), id: String(id) })),
    { selector: ({ id, owner }) => `${id} ${owner}`, maxLength: 4 },
  );
  const signedNetworks = policyWith([]).access.networks;
  await fc.assert(
    fc.property(records, fc.boolean(), (all, isBenBlocked) => {
      const blocks = isBenBlocked ? { [`block:${BEN}`]: {} } : {};
      const policy = policyWith(all, blocks);
      expect(policy.access.networks.filter(({ enrolment }) => !enrolment)).toEqual(signedNetworks);
      expect(policyWith(all.toReversed(), blocks).allDevices).toEqual(policy.allDevices);
      for (const address of ["10.213.0.5", "10.213.0.6", "10.213.0.9"]) {
        expect([1, 2, 4, 9]).toEqual(expect.arrayContaining(openPorts(policy, address)));
        expect([4]).toEqual(expect.arrayContaining(openPorts(policyWith(all, blocks, NOW + HOUR * 1000), address)));
      }
      for (const address of ["10.9.0.1", "8.8.8.8"]) expect(openPorts(policy, address)).toEqual([]);
      expect(openPorts(policy, "10.213.0.1")).toEqual([3, 8]);
      const enrolled = policy.allDevices.filter(({ person }) => person !== undefined);
      expect(enrolled.filter(({ peer_id, public_key }) => peer_id !== GATEWAY || public_key === keyOf(1))).toEqual([]);
      expect(enrolled.filter(({ person }) => person?.id === BEN).length).toBeLessThanOrEqual(isBenBlocked ? 0 : 2);
    }),
    { numRuns: 100 },
  );
});

it.each([
  [{ groups: ["Sales", "Finance"] }, "groups", true],
  [{ groups: "Finance" }, "groups", true],
  [{ groups: "Finance Sales" }, "groups", false],
  [{ groups: [["Finance"]] }, "groups", false],
  [{ realm_access: { roles: ["Finance"] } }, "realm_access.roles", true],
  [{ "https://corp.example/groups": ["Finance"] }, "https://corp.example/groups", true],
  [{}, "constructor.name", false],
])("the claims %j put a person into the group of %s: %s", (claims, claim, isMember) => {
  const groups = [{ group: "staff" }, { group: "finance", claim, value: "Finance" }];
  expect(groupsForClaims({ groups }, claims)).toEqual(isMember ? ["staff", "finance"] : ["staff"]);
});
