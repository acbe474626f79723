/** The agent finds the records that a caller has signed by their subjects. */
import * as nodeCrypto from "node:crypto";
import { cryptoFromNode, type Decider, operatorKeyFrom, type SignedRecord } from "@arctic/core";
import { signNoProxy, signPolicy } from "@arctic/core/access";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { afterAll, beforeAll, expect, it } from "vitest";

const crypto = cryptoFromNode(nodeCrypto);
const NEW = { replaces: [] };
const RULE = { from: ["hq"], to: ["lab"] };

let cluster: TestCluster;

function decider(setSize?: number): Decider {
  const { client_id, client_secret } = cluster.at(0).made;
  const operator = operatorKeyFrom(crypto, client_secret, { clientId: client_id });
  return { crypto, operator, customerId: cluster.license.customer_id, now: Date.now(), setSize };
}

/** The copy of a device as a network, which earlier releases have stored. */
function shadowOf(by: Decider, name: string): SignedRecord {
  const value = { cidr: "10.213.0.9/32", peer_ids: [cluster.at(0).made.peer_id], groups: [], masquerade: false };
  return signPolicy(by, `network:${name}`, value, { for_device: true });
}

async function send(method: string, path: string, body: object, decisions: SignedRecord[] = []) {
  const { agent, client } = cluster.at(0);
  const header = decisions.map((record) => Buffer.from(JSON.stringify(record)).toString("base64url")).join(",");
  const headers = {
    authorization: `Bearer ${(await client.getToken()).access_token}`,
    "content-type": "application/json",
    ...(header && { "x-arctic-decision": header }),
  };
  const response = await fetch(`http://${agent.address()}${path}`, { method, headers, body: JSON.stringify(body) });
  return { status: response.status, ...((await response.json()) as object) };
}

const namesAt = async (at: number) => {
  const { client } = cluster.at(at);
  return [...(await client.allNetworks()), ...(await client.allRules())].map(({ name }) => name).sort();
};

beforeAll(async () => {
  cluster = await startLoopbackCluster(2);
  const { client } = cluster.at(0);
  await client.putNetwork("hq", { cidr: "10.1.0.0/24", peer_ids: [cluster.at(0).made.peer_id] });
  await client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [cluster.at(1).made.peer_id] });
});
afterAll(() => cluster.remove());

it("a single change takes its records in any order, and stores no others", async () => {
  const by = decider();
  const rule = signPolicy(by, "rule:direct", RULE, {}, NEW);
  const records = [shadowOf(by, "laptop"), signNoProxy(by, rule), signPolicy(by, "rule:other", RULE, {}, NEW), rule];
  const reply = await send("PUT", "/v1/access/rules/direct", { ...RULE, proxy: false }, records);
  expect(reply).toMatchObject({ status: 200, proxy: false });
  expect(await namesAt(0)).toEqual(["direct", "hq", "lab"]);
});

it("a single change is refused if one of its records is missing", async () => {
  const rule = signPolicy(decider(), "rule:half", RULE, {}, NEW);
  expect(await send("PUT", "/v1/access/rules/half", { ...RULE, proxy: false }, [rule])).toMatchObject({ status: 422 });
  expect(await namesAt(0)).not.toContain("half");
});

it.each([
  ["its records in any order comes into force on every peer", "a", [], 200],
  ["a shadow is refused", "b", [(by: Decider) => shadowOf(by, "laptop")], 422],
  ["another record is refused", "c", [(by: Decider) => signPolicy(by, "rule:c3", RULE, {}, NEW)], 422],
])("a set with %s", async (_, prefix, extras, status) => {
  const by = decider(2 + extras.length);
  const names = [`${prefix}1`, `${prefix}2`];
  const changes = names.map((name) => ({ type: "rule", name, value: RULE }));
  const rules = names.toReversed().map((name) => signPolicy(by, `rule:${name}`, RULE, {}, NEW));
  const records = [...extras.map((sign) => sign(by)), ...rules];
  expect(await send("POST", "/v1/access/changes", { changes, records })).toMatchObject({ status });
  await cluster.settle();
  const stored = (await namesAt(1)).filter((name) => name.startsWith(prefix) || name === "laptop");
  expect(stored).toEqual(status === 200 ? names : []);
});
