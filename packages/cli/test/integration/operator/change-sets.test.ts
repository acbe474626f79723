/** One `compose apply` takes any configuration to any other, or changes nothing. */
import { writeFileSync } from "node:fs";
import { createDeviceKeys } from "@arctic/client/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";

let office: Office;
beforeAll(async () => {
  office = await startOffice(2);
});
afterAll(() => office.remove());

function written(sections: object): string {
  const peers = office.cluster.members.map(({ agent }, at) => ({ name: `peer-${at}`, address: agent.address() }));
  writeFileSync(office.at("cluster.yaml"), JSON.stringify({ version: "v1", peers, ...sections }));
  return office.at("cluster.yaml");
}

/** Networks, devices and groups draw on the same few names, so that a name often changes its meaning. */
const NAMES = ["a", "b", "c", "d", "e", "f", "g"];
const shuffled = <T>(items: T[]) => fc.shuffledSubarray(items, { minLength: items.length });

const configurations = fc.record({
  names: shuffled(NAMES),
  subnets: shuffled([1, 2, 3, 4]),
  keySlots: shuffled([0, 1, 2, 3]),
  networks: fc.array(fc.record({ peer: fc.constantFrom("peer-0", "peer-1"), isGrouped: fc.boolean() }), {
    minLength: 1,
    maxLength: 3,
  }),
  deviceCount: fc.integer({ min: 1, max: 3 }),
  rules: fc.uniqueArray(
    fc.record({ name: fc.constantFrom("w", "x", "y", "z"), from: fc.nat(), to: fc.nat(), port: fc.nat(1) }),
    {
      selector: ({ name }) => name,
      minLength: 1,
    },
  ),
});

test("one apply takes a random configuration to another, and a device with the same key keeps its address", async () => {
  let keys = [0, 1, 2, 3].map(() => createDeviceKeys().public_key);
  for (const { names, subnets, keySlots, deviceCount, ...drawn } of await fc.sample(configurations, {
    seed: 72,
    numRuns: 25,
  })) {
    const networks = drawn.networks.map(({ peer, isGrouped }, at) => ({
      name: names[at],
      cidr: `10.${subnets[at]}.0.0/24`,
      peer,
      groups: isGrouped ? [names[6]] : [],
    }));
    const devices = keySlots
      .slice(0, deviceCount)
      .map((slot, at) => ({ name: names[3 + at], peer: "peer-0", public_key: keys[slot] }));
    const selectors = [...networks, ...devices]
      .map(({ name }) => name)
      .concat(networks.flatMap(({ groups }) => groups));
    // A rule needs an end at another gateway, or an end that may gain one.
    const access = drawn.rules.map(({ name, from, to, port }) => ({
      name,
      from: [selectors[from % selectors.length]],
      to: [selectors[to % selectors.length], "all"],
      ports: [`tcp/${80 + port}`],
    }));
    const before = await office.client.allDevices();
    const file = written({ networks, devices, access });

    // The one limit: a renamed network that stays keeps its first name, which no group or device can have.
    const otherNames = selectors.slice(networks.length);
    const reserved = (await office.client.allNetworks()).find(
      ({ name, first_name }) => otherNames.includes(first_name) && networks.some((network) => network.name === name),
    );
    if (reserved !== undefined) {
      expect((await office.founder.run(`compose apply ${file} --prune --dry-run`)).stderr).toContain("CONFLICT");
      continue;
    }
    await office.founder.ok(`compose apply ${file} --prune --dry-run`);
    await office.founder.ok(`compose apply ${file} --prune --yes`);

    const other = office.cluster.at(1).client;
    const byName = <T extends { name: unknown }>(items: T[]) =>
      items.toSorted((x, y) => String(x.name).localeCompare(String(y.name)));
    const after = await other.allDevices();
    expect(await other.allNetworks()).toMatchObject(byName(networks).map(({ peer: _, ...network }) => network));
    expect(after).toMatchObject(byName(devices).map(({ peer: _, ...device }) => device));
    expect(await other.allRules()).toMatchObject(byName(access));
    expect(await other.allConflicts()).toEqual([]);
    for (const { name, public_key, address } of after) {
      const same = before.find((device) => device.public_key === public_key);
      const isNewName = !before.some((device) => device.name === name);
      const isRenamed = isNewName && !after.some((device) => device.name === same?.name);
      if (same !== undefined && (same.name === name || isRenamed)) expect(address).toBe(same.address);
    }
    // The keys that the file has dropped are revoked.
    keys = keys.map((key) =>
      after.some(({ public_key }) => public_key === key) ? key : createDeviceKeys().public_key,
    );
  }
}, 240_000);

const hq = { name: "hq", cidr: "10.1.0.0/24", peer: "peer-0" };
const anna = { name: "anna", peer: "peer-0", public_key: createDeviceKeys().public_key };
const base = {
  networks: [hq],
  devices: [anna],
  access: [{ name: "web", from: ["anna"], to: ["hq"], ports: ["tcp/80", "tcp/22"] }],
};

test("a file that only the agent can refuse changes nothing, and its dry run fails too", async () => {
  await office.founder.ok(`compose apply ${written(base)} --prune --yes`);
  const lab = { name: "lab", cidr: "10.213.5.0/24", peer: "peer-1" };
  const file = written({
    ...base,
    networks: [{ ...hq, name: "office" }, lab],
    access: [{ name: "new", from: "anna", to: "lab" }],
  });
  for (const flag of ["--dry-run", "--yes"]) {
    const { code, stderr } = await office.founder.run(`compose apply ${file} --prune ${flag}`);
    expect(code).not.toBe(0);
    expect(stderr).toMatch(/10\.213\.5\.0\/24 overlaps .* the device range[\s\S]*Nothing was changed/);
  }
  expect(await office.client.allRules()).toMatchObject([{ name: "web", to: ["hq"] }]);
});

test("a renamed device keeps its address and its file, and a renamed network keeps its records", async () => {
  const device = await office.client.recordDeviceFile(await office.client.getDevice("anna"));
  const [network] = await office.client.allNetworks();
  const file = written({
    networks: [{ ...hq, name: "office" }],
    devices: [{ ...anna, name: "anna-laptop" }],
    access: [{ ...base.access[0], from: ["anna-laptop"], to: ["office"] }],
  });
  const plan = await office.founder.json(`compose apply ${file} --prune --dry-run`);
  expect(plan.steps.slice(0, 2)).toMatchObject([
    { text: "rename network hq to office" },
    { text: "rename device anna to anna-laptop" },
  ]);
  expect(plan.access).toMatchObject({ opens: [], closes: [] });
  await office.founder.ok(`compose apply ${file} --prune`);
  expect(await office.client.allDevices()).toMatchObject([
    { name: "anna-laptop", address: device.address, file_status: { state: "current" } },
  ]);
  expect(await office.client.allNetworks()).toMatchObject([
    { name: "office", first_name: network?.first_name ?? "hq" },
  ]);
  expect((await office.client.allRevokedKeys()).map(({ public_key }) => public_key)).not.toContain(anna.public_key);
});

test("a file that gives a renamed network's first name to a group or a device is told why it cannot", async () => {
  const lab = { name: "lab", cidr: "10.7.0.0/24", peer: "peer-0" };
  const renamed = { ...lab, name: "works" };
  for (const network of [lab, renamed])
    await office.founder.ok(`compose apply ${written({ networks: [network], access: [] })} --prune --yes`);
  const name = (await office.founder.json("networks get works")).first_name;
  for (const sections of [
    { networks: [renamed], devices: [{ ...anna, name }] },
    { networks: [renamed], devices: [{ ...anna, groups: [name] }] },
    { networks: [renamed, { ...hq, groups: [name] }] },
    { networks: [{ ...renamed, groups: [name] }] },
  ]) {
    const { stderr } = await office.founder.run(`compose apply ${written(sections)} --prune --dry-run`);
    expect(stderr).toMatch(/original name of the network works, \w+ stays reserved: choose another .* delete works/);
  }
});

test("a file that undoes a manual deletion or restriction is refused, and names its author", async () => {
  const oncall = await office.colleague("oncall");
  const file = written(base);
  for (const [command, undone] of [
    ["access delete web --yes", /by oncall at \S+ deleted rule web/],
    ["access update web --ports tcp/80", /by oncall at \S+ changed rule web/],
  ] as const) {
    await office.founder.ok(`compose apply ${file} --prune --yes --undo all`);
    await oncall.ok(command);
    const rules = await office.client.allRules();
    const refused = await office.founder.run(`compose apply ${file} --yes`);
    expect(refused.code).toBe(1);
    expect(refused.stderr).toMatch(undone);
    expect(await office.founder.ok(`compose apply ${file} --dry-run`)).toMatch(undone);
    expect(await office.client.allRules()).toEqual(rules);
  }
  await office.founder.ok(`compose apply ${file} --yes --undo all`);
  await oncall.ok("access update web --ports all");
  await office.founder.ok(`compose apply ${file} --fail-on-undo`);
});
