import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { readConfig, writeConfig } from "../../../src/config/config-file.ts";
import { type Office, startOffice } from "../../support/office.ts";

let office: Office;
const newKey = () => randomBytes(32).toString("base64");

beforeAll(async () => {
  office = await startOffice(2, 2);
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
  ["peers remove-self", "anna"],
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
  await office.founder.ok(`compose apply ${office.at("site.yaml")}`);
  expect((await office.client.allNetworks()).map(({ name }) => name)).toContain("lab");
});
