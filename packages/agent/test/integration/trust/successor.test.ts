import { createClient } from "@arctic/client";
import { reasonForReplacing, successorOf } from "@arctic/controlplane";
import { type Decider, replacePeer, revoke } from "@arctic/core";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { crypto } from "@arctic/testkit/agents/records.ts";
import { operatorOf } from "@arctic/testkit/agents/tokens.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { sendRaw } from "../../helpers/network/raw-request.ts";

let cluster: TestCluster;
const idOf = (index: number) => cluster.at(index).made.peer_id;
const HEIR = "peer-1";

/** Returns the successor of a revoked peer, as seen by a member that did not handle the request. */
async function successorAfterGossip(index: number): Promise<string> {
  const { client } = cluster.at(1);
  await expect.poll(async () => (await client.getPeer(idOf(index))).state).toBe("revoked");
  return successorOf(idOf(index), await client.allPeers());
}

beforeAll(async () => {
  cluster = await startLoopbackCluster(7);
});
afterAll(() => cluster?.remove());

it.each([
  ["another successor", (by: Decider) => replacePeer(by, idOf(1), "burnt down", "peer-2")],
  ["no successor", (by: Decider) => revoke(by, idOf(1), "burnt down")],
])("a request that names a successor is refused if its revocation names %s", async (_, sign) => {
  const { agent, client, made } = cluster.at(0);
  const record = sign({ crypto, operator: operatorOf(made), customerId: made.customer_id, now: Date.now() });
  const answer = await sendRaw(agent, {
    method: "DELETE",
    path: `/v1/peers/${idOf(1)}?successor_name=peer-3`,
    token: (await client.getToken()).access_token,
    headers: { "x-arctic-decision": Buffer.from(JSON.stringify(record)).toString("base64url") },
  });
  expect(answer).toMatchObject({
    status: 400,
    code: "INVALID_REQUEST",
    body: { error: expect.stringContaining("its successor_name differs from query.successor_name") },
  });
  expect((await client.getPeer(idOf(1))).state).not.toBe("revoked");
});

it("a revocation names the successor, whatever its reason says", async () => {
  const revoked = await cluster.at(0).client.deletePeer(idOf(2), "burnt down", HEIR);
  expect(revoked).toMatchObject({ reason: "burnt down", successor_name: HEIR });
  expect(await successorAfterGossip(2)).toBe(idOf(1));
});

it("the field counts if the reason names another successor", async () => {
  await cluster.at(0).client.deletePeer(idOf(3), reasonForReplacing("peer-0"), HEIR);
  expect(await successorAfterGossip(3)).toBe(idOf(1));
});

it("a revocation by 0.4 names the successor in its reason", async () => {
  const revoked = await cluster.at(0).client.deletePeer(idOf(4), `replaced by a new host with the name ${HEIR}`);
  expect(revoked.successor_name).toBeUndefined();
  expect(await successorAfterGossip(4)).toBe(idOf(1));
});

it("a reason that a user has typed names no successor", async () => {
  await cluster.at(0).client.deletePeer(idOf(5), `replaced by ${HEIR}`);
  expect(await successorAfterGossip(5)).toBe(idOf(5));
});

it("an agent that signs for the caller writes the field, and the reason that 0.4 reads", async () => {
  const { client, agent } = cluster.at(0);
  const withToken = createClient({
    endpoints: [`https://${agent.address()}`],
    trust: { type: "fingerprints", sha256: [agent.agent.status().tlsFingerprint ?? ""] },
    auth: { type: "token", token: (await client.getToken()).access_token },
  });
  const revoked = await withToken.deletePeer(idOf(6), undefined, HEIR).finally(() => withToken.close());
  expect(revoked).toMatchObject({ reason: reasonForReplacing(HEIR), successor_name: HEIR });
});
