import { chmodSync, lstatSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import {
  type Config,
  clusterAt,
  hideSecrets,
  type KnownCluster,
  pickCluster,
  withCluster,
  withMembers,
  withoutCluster,
  withPeers,
} from "../../src/config/config.ts";
import { parseConfig, readConfig, writeConfig } from "../../src/config/config-file.ts";
import { failureOf } from "../support/failure-of.ts";

const cluster: KnownCluster = {
  cluster_id: `clu_${"0".repeat(26)}`,
  customer_id: `cust_${"0".repeat(26)}`,
  client_id: `cli_${"0".repeat(26)}`,
  client_secret: `sec_${"A".repeat(43)}`,
  name: "lab",
  peers: [{ peer_id: `peer_${"0".repeat(26)}`, name: "alpha", endpoints: ["a:8080"], tls_fingerprint: "0".repeat(64) }],
};
const config = withCluster({ clusters: {}, preferences: {} }, cluster, "make_current");

let directory = "";
let path = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "arctic-config-"));
  path = join(directory, "arctic", "config.yaml");
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

test("a written file can be read again, and is private", () => {
  writeConfig(path, config);
  expect(readConfig(path)).toEqual(config);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(statSync(join(directory, "arctic")).mode & 0o777).toBe(0o700);
  expect(readdirSync(join(directory, "arctic"))).toEqual(["config.yaml"]);
});

test("an absent file is an empty configuration", () => {
  expect(readConfig(path)).toEqual({ clusters: {}, preferences: {} });
});

test.each([0o640, 0o604, 0o660])("a file with mode %o is refused, with the chmod command", (mode) => {
  writeConfig(path, config);
  chmodSync(path, mode);
  const failure = failureOf(() => readConfig(path));
  expect(failure.exitCode).toBe(3);
  expect(failure.next).toBe(`Run: chmod 600 ${path}`);
});

test("a symbolic link is not replaced", () => {
  const elsewhere = join(directory, "dotfiles.yaml");
  writeFileSync(elsewhere, "{}\n", { mode: 0o600 });
  const link = join(directory, "link.yaml");
  symlinkSync(elsewhere, link);
  writeConfig(link, config);
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
  expect(readConfig(elsewhere)).toEqual(config);
});

test("the error for a malformed file has the line, but no secrets", () => {
  const text = `clusters:\n  x:\n    client_secret: sec_very-secret\n   bad: indent\n`;
  const failure = failureOf(() => parseConfig(text, "c.yaml"));
  expect(failure.exitCode).toBe(3);
  expect(failure.message).toMatch(/^c\.yaml:4:\d+: not valid YAML/);
  expect(failure.message + failure.next).not.toContain("very-secret");
});

test("the error for a wrong field has its line and path", () => {
  const failure = failureOf(() => parseConfig("preferences:\n  timeout: 0\n", "c.yaml"));
  expect(failure.message).toMatch(/^c\.yaml:2:12: preferences\.timeout is not a whole number from 1 to 3600/);
  expect(failureOf(() => parseConfig("current_cluster: nowhere\n", "c.yaml")).message).toBe(
    "c.yaml:1:18: current_cluster refers to a cluster that is not in clusters.",
  );
});

test("fields of newer versions are kept", () => {
  const text = "later: {a: 1}\npreferences: {color: never}\n";
  expect(parseConfig(text, "c")).toMatchObject({ later: { a: 1 }, preferences: { color: "never" } });
});

test("hideSecrets removes all secrets", () => {
  const { client_id, client_secret } = cluster;
  const prepared = { ...config, license_operator: { client_id, client_secret } };
  expect(JSON.stringify(hideSecrets(prepared))).not.toContain(client_secret);
});

test("without the current cluster, no cluster is current", () => {
  const rest: Config = withoutCluster(config, cluster.cluster_id);
  expect(rest).toEqual({ clusters: {}, preferences: {} });
});

test("known endpoints come before announced ones, and peers that left are removed", () => {
  const beta = { peer_id: `peer_${"1".repeat(26)}`, name: "beta", endpoints: ["b:1"], tls_fingerprint: "1".repeat(64) };
  const alpha = {
    peer_id: `peer_${"0".repeat(26)}`,
    name: "alpha-2",
    endpoints: ["z:1"],
    tls_fingerprint: "2".repeat(64),
  };
  expect(withPeers(cluster, [alpha, beta]).peers).toEqual([{ ...alpha, endpoints: ["a:8080", "z:1"] }, beta]);
  expect(withPeers(cluster, [beta]).peers).toEqual([beta]);
});

test("a peer that joined another cluster is removed from its previous one", () => {
  const beta = { peer_id: `peer_${"1".repeat(26)}`, name: "beta", endpoints: ["b:1"], tls_fingerprint: "1".repeat(64) };
  const gamma = { ...beta, peer_id: `peer_${"2".repeat(26)}`, name: "gamma", endpoints: ["https://g:1"] };
  const own = { ...cluster, cluster_id: `clu_${"1".repeat(26)}`, default_peer: beta.peer_id, peers: [beta, gamma] };
  const both = withCluster(config, own, "make_current");
  expect(clusterAt(both, "g:1")).toEqual({ cluster: own, peer: gamma });
  expect(clusterAt(both, "g:2")).toBeUndefined();

  const [alpha] = cluster.peers;
  if (alpha === undefined) throw new Error("the cluster has no peer");
  const one = withMembers(both, cluster, [alpha, beta]);
  expect(one.clusters[cluster.cluster_id]?.peers).toEqual([alpha, beta]);
  const { default_peer: _, ...rest } = own;
  expect(one.clusters[own.cluster_id]).toEqual({ ...rest, peers: [gamma] });
  expect(one.current_cluster).toBe(own.cluster_id);
  const all = withMembers(one, cluster, [alpha, beta, gamma]);
  expect(Object.keys(all.clusters)).toEqual([cluster.cluster_id]);
  expect(all.current_cluster).toBe(cluster.cluster_id);
});

test("a cluster is found by name or id", () => {
  expect(pickCluster(config, "lab")).toBe(cluster.cluster_id);
  expect(pickCluster(config, cluster.cluster_id)).toBe(cluster.cluster_id);
  expect(failureOf(() => pickCluster(config, "constructor")).next).toBe(
    `Configured clusters: lab (${cluster.cluster_id})`,
  );
});
