import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { backUp } from "../../../../agent/src/storage/state/backup.ts";
import { restore } from "../../../../agent/src/storage/state/restore.ts";
import { readConfig, writeConfig } from "../../../src/config/config-file.ts";

let office: Office;
const newKey = () => randomBytes(32).toString("base64");

beforeAll(async () => {
  office = await startOffice(2, ["10.1.0.1/24", "10.2.0.1/24"]);
  const { ok } = office.founder;
  await ok("networks add 10.2.0.0/24 --name north --peer peer-1");
  await ok(`devices add anna --peer peer-0 --public-key ${newKey()}`);
  await ok(`devices add ben --peer peer-1 --public-key ${newKey()}`);
  await ok("access allow --name of-anna --from anna --to hq");
  await ok("access allow --name of-ben --from ben --to hq");
});
afterAll(() => office?.remove());

test.each([
  ["peers delete peer-1", "ben"],
  ["peers remove-self --peer peer-0", "anna"],
])("%s lists the device files that will stop working before it asks", async (line, device) => {
  const { code, stderr } = await office.founder.run(line);
  expect(code).toBe(2);
  expect(stderr).toMatch(new RegExp(`will stop working: ${device}\\. .*needs a confirmation`, "s"));
});

test("reopening a peer names the networks, devices and rules that depend on it alone", async () => {
  await expect.poll(async () => (await office.cluster.at(1).client.allRules()).length).toBe(2);
  const { stdout, stderr } = await office.founder.run("bootstrap --reopen --peer peer-1 --accept-anybody --json");
  expect(stderr).toContain("\n  networks: north\n  devices: ben\n  rules: of-ben\n");
  expect(JSON.parse(stdout).loses).toEqual({ networks: ["north"], devices: ["ben"], rules: ["of-ben"] });
});

test("compose reaches a member that the configuration does not list through the peers that it lists", async () => {
  const config = readConfig(office.at("founder.yaml"));
  const clusters = Object.entries(config.clusters).map(([id, cluster]) => [
    id,
    { ...cluster, peers: cluster.peers.filter(({ name }) => name === "peer-0") },
  ]);
  writeConfig(office.at("founder.yaml"), { ...config, clusters: Object.fromEntries(clusters) });
  const peers = `peers: [{name: peer-1, address: "${office.cluster.at(1).agent.address()}"}]`;
  writeFileSync(
    office.at("site.yaml"),
    `version: v1\n${peers}\nnetworks: [{name: lab, cidr: 10.3.0.0/24, peer: peer-1}]`,
  );
  await office.founder.ok(`compose apply ${office.at("site.yaml")} --no-prune`);
  expect((await office.client.allNetworks()).map(({ name }) => name)).toContain("lab");
});

function fileOf(sections: object): string {
  const peers = office.cluster.members.map(({ agent }, at) => ({ name: `peer-${at}`, address: agent.address() }));
  writeFileSync(office.at("cluster.yaml"), JSON.stringify({ version: "v1", peers, ...sections }));
  return office.at("cluster.yaml");
}

describe("a cluster with one peer", () => {
  const LOSSES = "loses the following, and nothing is carried over:\n  networks: hq\n  devices: eva\n  rules: of-eva\n";
  let lone: Office;
  beforeAll(async () => {
    lone = await startOffice(1);
    await lone.founder.ok(`devices add eva --peer peer-0 --public-key ${newKey()}`);
    await lone.founder.ok("access allow --name of-eva --from eva --to hq");
  });
  afterAll(() => lone?.remove());
  const asRoot = (): string =>
    `--url https://${lone.agent.address()} --recovery-token-file ${lone.agent.config.stateDir}/recovery.token`;

  test("cluster init --force lists what the cluster loses before it asks", async () => {
    const { code, stderr } = await lone.founder.run("cluster init --force");
    expect(code).toBe(2);
    expect(stderr).toContain(`when this peer gets a new cluster, its present cluster ${LOSSES}`);
    expect(await lone.client.allRules()).toHaveLength(1);
  });

  test("init --force lists it too, and names the harmless way for a lost secret", async () => {
    const { code, stderr } = await lone.founder.run(`init --force ${asRoot()}`);
    expect(code).toBe(2);
    expect(stderr).toContain(LOSSES);
    expect(stderr).toContain("arctic license operator-key");
    expect(await lone.client.allRules()).toHaveLength(1);
  });

  test("compose apply lists what the cluster loses if the file adds its peer to another cluster", async () => {
    const config = readConfig(office.at("founder.yaml"));
    const clusters = { ...config.clusters, ...readConfig(lone.at("founder.yaml")).clusters };
    writeConfig(office.at("both.yaml"), { ...config, clusters });
    const peers = [office, lone].map(({ agent }, at) => ({ name: ["peer-0", "lone"][at], address: agent.address() }));
    const line = `compose apply ${fileOf({ peers })} --dry-run --config ${office.at("both.yaml")}`;
    expect((await office.founder.run(line)).stderr).toContain(`when lone is added, its present cluster ${LOSSES}`);
  });

  test("after a restore, only root reviews and removes access, and then opens the host", async () => {
    const { stateDir } = lone.agent.config;
    backUp(stateDir, lone.at("backup"), Date.now());
    await lone.agent.restart(() => {
      rmSync(stateDir, { recursive: true });
      restore(lone.at("backup"), stateDir);
    });
    for (const line of ["status", "devices list", "conflicts dismiss lost-removals"])
      expect(await lone.founder.run(line)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("root on that host"),
      });
    const root = (line: string): Promise<string> => lone.founder.ok(`${line} ${asRoot()}`);
    await expect.poll(() => root("status"), { timeout: 30_000 }).toContain("arctic conflicts dismiss lost-removals");
    expect(await root("conflicts dismiss lost-removals --dry-run")).toContain("devices: eva\n");
    await root("access delete of-eva --yes");
    expect(await root("conflicts dismiss lost-removals")).toContain("open again");
    expect(await lone.founder.ok("status")).not.toContain("lost-removals");
    expect(await lone.founder.ok("access list")).not.toContain("of-eva");
    expect((await lone.founder.run("conflicts dismiss lost-removals")).stderr).toContain("no lost removals");
  });
});

test("a member that is down fails only its own steps", async () => {
  const service = (name: string, from: number) => ({
    name,
    source_peer: `peer-${from}`,
    target_peer: `peer-${1 - from}`,
    routes: [{ dest_cidr: `10.8.${from}.0/24` }],
  });
  await office.founder.ok(`compose apply ${fileOf({ services: [service("moving", 0)] })}`);
  await office.cluster.at(1).agent.agent.stop();

  // The cluster may not have noticed yet that the peer is down.
  const networks = [{ name: "south", cidr: "10.4.0.0/24", peer: "peer-1" }];
  const first = await office.founder.run(
    `compose apply ${fileOf({ networks, services: [service("back", 1)] })} --no-prune`,
  );
  expect(first.code).toBe(6);
  expect(first.stdout).toMatch(/Done: 1 step\. Skipped:\n {2}create service back.*\npeer-1 is down\./);
  await office.founder.ok("networks get south");

  const file = fileOf({
    services: [service("moving", 1), { ...service("out", 0), routes: [{ dest_cidr: "10.8.9.0/24" }] }],
  });
  const planned = await office.founder.run(`compose apply ${file} --dry-run`);
  expect(planned).toMatchObject({ code: 6, stdout: expect.stringContaining("step 2 will fail: peer-1 is down") });
  const { code, stdout } = await office.founder.run(`compose apply ${file} --json`);
  const failure = { reason: "peer-1 is down" };
  expect([code, JSON.parse(stdout)]).toMatchObject([6, { failed: [failure, failure], down: ["peer-1"] }]);
  expect((await office.client.allServices()).map(({ name }) => name).sort()).toEqual(["moving", "out"]);

  const other = fileOf({ networks: [{ name: "west", cidr: "10.5.0.0/24", peer: "peer-1" }] });
  const skipping = await office.founder.run(`compose apply ${other} --no-prune --ignore-unreachable --json`);
  expect([skipping.code, JSON.parse(skipping.stdout).done]).toEqual([6, []]);
  expect(await office.founder.ok(`compose apply ${other} --no-prune`)).toMatch(/Done: 1 step\..*\npeer-1 is down\./);
});
