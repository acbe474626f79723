import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, createClient } from "@arctic/client";
import { base64urlFromBytes, createIdentity, rfc3339FromMs } from "@arctic/core";
import { bootstrapped, clientOf, startTestAgent, type TestAgent } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { crypto } from "@arctic/testkit/agents/records.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { systemClock } from "../../../src/base/host/clock.ts";

/**
 * Tests tickets from the inviting agent's side. That agent has one half of a newcomer's key, but never the other half.
 */
const authority = createAuthority();
let offsetMs = 0;
let alpha: TestAgent;
let beta: TestAgent;
let operator: Client;
let stranger: Client;

beforeAll(async () => {
  const clock = { ...systemClock, now: () => Date.now() + offsetMs };
  [alpha, beta] = await Promise.all([
    startTestAgent(authority.rootsPath, {}, { clock }),
    startTestAgent(undefined, {}, { clock }),
  ]);
  operator = clientOf(alpha, await bootstrapped(alpha, authority.issue({ max_nodes: 2 }), "alpha"));
  stranger = alpha.stranger();
});
afterAll(async () => {
  for (const client of [operator, stranger]) client.close();
  await Promise.all([alpha.remove(), beta.remove()]);
  authority.remove();
});

const random = () => base64urlFromBytes(crypto.randomBytes(32));
const hashOf = (text: string) => base64urlFromBytes(crypto.sha256(Buffer.from(text, "base64url")));
const now = () => rfc3339FromMs(Date.now() + offsetMs);
async function invited() {
  const identity = createIdentity(crypto, Date.now() + offsetMs);
  const proof = random();
  const key_half = random();
  await operator.createTicket({ peer_id: identity.peerId, key_half, proof_hash: hashOf(proof) });
  return { identity, proof, key_half };
}

it("gives its half of the key to the first host that proves the secret, and to no other", async () => {
  const { identity, proof, key_half } = await invited();
  const host = random();
  await expect(stranger.redeemTicket({ proof: random(), host, time: now() })).rejects.toMatchObject({
    code: "NOT_FOUND",
  });
  const redeemed = await stranger.redeemTicket({ proof, host, time: now() });
  expect(redeemed).toMatchObject({ peer_id: identity.peerId, key_half });
  expect(await stranger.redeemTicket({ proof, host, time: now() })).toEqual(redeemed);
  await expect(stranger.redeemTicket({ proof, host: random(), time: now() })).rejects.toMatchObject({
    code: "CONFLICT",
    details: { peer_id: identity.peerId },
  });
});

it("adds nobody to the cluster before the invited host comes itself", async () => {
  const { proof } = await invited();
  await stranger.redeemTicket({ proof, host: random(), time: now() });
  expect((await operator.getStatus()).totals.members).toBe(1);
});

it("forgets a ticket after an hour", async () => {
  const { proof } = await invited();
  offsetMs = 3_601_000;
  await expect(stranger.redeemTicket({ proof, host: random(), time: now() })).rejects.toMatchObject({
    code: "NOT_FOUND",
  });
  offsetMs = 0;
});

it("refuses a ticket by a client without the right to add peers", async () => {
  const reader = clientOf(alpha, await operator.createCredential({ scopes: ["peers.read"] }));
  const body = { peer_id: createIdentity(crypto, Date.now()).peerId, key_half: random(), proof_hash: random() };
  await expect(reader.createTicket(body)).rejects.toMatchObject({ code: "FORBIDDEN" });
  reader.close();
});

it("refuses another key than the invited peer's, so the inviting host cannot use the admission", async () => {
  const { identity, proof } = await invited();
  const { key_half, ...redeemed } = await stranger.redeemTicket({ proof, host: random(), time: now() });
  const token = readFileSync(join(beta.config.stateDir, "recovery.token"), "utf8").trim();
  const sha256 = [beta.agent.status().tlsFingerprint ?? ""];
  const endpoints = [`https://${beta.address()}`];
  const auth = { type: "recovery" as const, token };
  const local = createClient({ endpoints, trust: { type: "fingerprints", sha256 }, auth });
  const body = { ...redeemed, address: alpha.address() };
  for (const secret_key of [key_half, proof, random()])
    await expect(local.join({ ...body, secret_key })).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  await expect(beta.stranger().join({ ...body, secret_key: key_half })).rejects.toMatchObject({ code: "UNAUTHORIZED" });

  await local.join({ ...body, secret_key: base64urlFromBytes(identity.secretKey) });
  await expect
    .poll(async () => (await operator.getStatus()).totals, { timeout: 20_000 })
    .toMatchObject({ members: 2, connected: 1 });
  await expect(invited()).rejects.toMatchObject({ code: "NODE_LIMIT_EXCEEDED" });
  await beta.restart();
  await expect.poll(async () => (await operator.getStatus()).totals.connected, { timeout: 20_000 }).toBe(1);
  local.close();
});
