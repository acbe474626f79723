/** Failover between agents must not change the peer that a command acts on. */
import { writeFileSync } from "node:fs";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { readConfig, writeConfig } from "../../../src/config/config-file.ts";

const key = (seed: number) => Buffer.alloc(32, seed).toString("base64");
let office: Office;

beforeAll(async () => {
  office = await startOffice(2, 2);
  const file = `[Interface]\nPrivateKey = ${key(1)}\nListenPort = 51820\n[Peer]\nPublicKey = ${key(2)}\nAllowedIPs = 10.8.0.2/32\n`;
  writeFileSync(office.at("wg0.conf"), file);
  writeFileSync(office.at("list.csv"), `name,public-key\nanna,${key(3)}\n`);
}, 120_000);
afterAll(() => office.remove());

/** The default peer stays in the cluster, but the CLI cannot dial it until it has learnt its address again. */
beforeEach(async () => {
  const config = readConfig(office.at("founder.yaml"));
  const peers = await office.client.allPeers();
  for (const cluster of Object.values(config.clusters)) {
    const known = peers.map(({ id, name, is_local, addresses, tls_fingerprint }) => ({
      peer_id: id,
      name,
      tls_fingerprint,
      endpoints: [`https://${is_local ? "127.0.0.1:1" : addresses[0]}`],
    }));
    Object.assign(cluster, { peers: known });
  }
  writeConfig(office.at("founder.yaml"), config);
});

test("the other agent answers in its place", async () => {
  expect(await office.founder.ok("status")).toContain("as seen from peer-1");
});

test("a server's key goes to the default peer", async () => {
  const { stdout, stderr } = await office.founder.run(`devices import ${office.at("wg0.conf")} --dry-run`);
  expect(stdout + stderr).toContain("peer-0 takes the server's key");
});

test("a list's devices go to the default peer", async () => {
  await office.founder.ok(`devices import ${office.at("list.csv")}`);
  expect((await office.client.getDevice("anna")).peer_id).toBe((await office.client.getIdentity()).peer_id);
});

test.each(["notifications test", "trace 10.1.0.9 --json"])("%s is about the default peer", async (line) => {
  expect(JSON.stringify(await office.founder.run(line))).not.toContain("peer-1");
});

test.each([
  "cluster identity",
  "cluster init --force --yes",
  "peers remove-self --yes",
  `bootstrap --reopen --accept-key ${key(4).slice(0, 43)}`,
  "services create --target-peer peer-0 --dest-cidr 10.9.0.0/24",
])("%s fails rather than act on the other peer", async (line) => {
  const { code, stderr } = await office.founder.run(line);
  expect([code === 0, stderr]).toEqual([false, expect.stringMatching(/127\.0\.0\.1:1\b|peer-0 does not answer/)]);
});
