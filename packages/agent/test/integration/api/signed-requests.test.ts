import { createClient } from "@arctic/client";
import { requestDigest, signToken, type TokenTerms } from "@arctic/client/signing";
import { admitPeer, base64urlFromBytes, type OperatorKey, type PeerId } from "@arctic/core";
import { bootstrapped, clientOf, startTestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { crypto, newIdentity } from "@arctic/testkit/agents/records.ts";
import { createTokenForge, operatorOf, stolenPeerKey } from "@arctic/testkit/agents/tokens.ts";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { systemClock } from "../../../../client/src/base/clock.ts";
import { type BareMember, stealMember } from "../../helpers/bare-member.ts";
import { type RawRequest, sendRaw } from "../../helpers/network/raw-request.ts";

const MINUTE_MS = 60_000;
const LIST = { method: "GET", path: "/v1/peers?limit=7" };
const unauthorized = { status: 401, code: "UNAUTHORIZED" };
const expired = { status: 401, code: "TOKEN_EXPIRED" };

describe("a request that its operator signed", () => {
  let cluster: TestCluster;
  let operator: OperatorKey;
  beforeAll(async () => {
    cluster = await startLoopbackCluster(3);
    operator = operatorOf(cluster.at(0).made);
  });
  afterAll(async () => {
    await cluster?.remove();
  });

  const newId = () => base64urlFromBytes(crypto.randomBytes(16));
  /** Returns the request with a token that is valid only for that request. */
  const signed = (
    request: RawRequest,
    terms: Partial<TokenTerms> = {},
    { key = operator, now = Date.now() } = {},
  ): RawRequest & { readonly token: string } => {
    const digest = requestDigest(request.method, request.path, request.body ?? "");
    const token = signToken(crypto, key, { tokenId: newId(), ttlSeconds: 60, request: digest, ...terms }, now);
    return { ...request, token };
  };
  const serviceFrom = (source: number, name: string) => ({
    method: "POST",
    path: "/v1/services",
    body: JSON.stringify({
      name,
      source_peer_id: cluster.at(source).made.peer_id,
      target_peer_id: cluster.at((source + 1) % 3).made.peer_id,
    }),
  });
  const named = async (name: string) => (await cluster.at(0).client.allServices()).filter((one) => one.name === name);

  it("is answered by every peer, and its signature fits no other request", async () => {
    const { agent, made } = cluster.at(1);
    expect(await sendRaw(agent, signed(LIST))).toMatchObject({ status: 200 });
    const create = serviceFrom(1, "never");
    const { token } = signed(create);
    for (const changed of [
      { ...create, method: "PUT", path: `/v1/peers/${made.peer_id}` },
      { ...create, path: "/v1/services?x=1" },
      { ...create, body: create.body.replace("never", "other") },
      { method: "DELETE", path: `/v1/peers/${cluster.at(2).made.peer_id}` },
      LIST,
    ])
      expect(await sendRaw(agent, { ...changed, token })).toMatchObject(unauthorized);
    const other = { ...LIST, path: "/v1/peers?limit=8" };
    expect(await sendRaw(agent, { ...other, token: signed(LIST).token })).toMatchObject(unauthorized);
    expect(await named("never")).toEqual([]);
  });

  it("is answered only by the peer that it names, and must name the peer that it concerns", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const forB = signed(LIST, { peer: b.made.peer_id });
    expect(await sendRaw(b.agent, forB)).toMatchObject({ status: 200 });
    expect(await sendRaw(a.agent, forB)).toMatchObject(unauthorized);
    const leave = { method: "DELETE", path: "/v1/peers/self" };
    for (const terms of [{}, { peer: b.made.peer_id }])
      expect(await sendRaw(a.agent, signed(leave, terms))).toMatchObject(unauthorized);
    expect(await a.client.getStatus()).toMatchObject({ standing: "member" });
  });

  it("gives no access to the metrics, even if X-Arctic-Peer names the answering peer", async () => {
    const { agent, made, client } = cluster.at(1);
    const metrics = { method: "GET", path: "/metrics", headers: { "x-arctic-peer": made.peer_id } };
    expect(await sendRaw(agent, { ...metrics, token: signed(LIST).token })).toMatchObject(unauthorized);
    expect(await client.viaPeer(made.peer_id).getMetrics()).toContain("arctic_info");
  });

  it("is valid for a minute, with clocks up to half a minute behind and five ahead", async () => {
    const { agent } = cluster.at(1);
    const signedAt = (byMs: number) => sendRaw(agent, signed(LIST, {}, { now: Date.now() + byMs }));
    expect(await signedAt(-80_000)).toMatchObject({ status: 200 });
    expect(await signedAt(-95_000)).toMatchObject(expired);
    expect(await signedAt(4.5 * MINUTE_MS)).toMatchObject({ status: 200 });
    expect(await signedAt(5.5 * MINUTE_MS)).toMatchObject(expired);
  });

  it("is executed once, however often and by whichever path it arrives", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const create = signed(serviceFrom(1, "once"));
    const first = await sendRaw(b.agent, create);
    expect(first).toMatchObject({ status: 201 });
    expect(await sendRaw(b.agent, create)).toEqual(first);
    expect(await sendRaw(a.agent, create)).toMatchObject({ status: 201, body: { id: first.body.id } });
    const renamed = { ...create, headers: { "idempotency-key": newId() } };
    expect(await sendRaw(b.agent, renamed)).toMatchObject({ status: 400, code: "INVALID_REQUEST" });
    await cluster.settle();
    expect(await named("once")).toHaveLength(1);
  });

  it("is refused with a decision that another operator signed", async () => {
    const { agent, client, made } = cluster.at(0);
    const caller = operatorOf(await client.createCredential({ scopes: ["peers.write"] }));
    const by = { crypto, operator, customerId: made.customer_id, now: Date.now() };
    const decision = JSON.stringify(admitPeer(by, newIdentity().peerId));
    const headers = { "x-arctic-decision": Buffer.from(decision).toString("base64url") };
    const add = { method: "POST", path: "/v1/peers", body: JSON.stringify({ address: "127.0.0.1:1" }), headers };
    expect(await sendRaw(agent, signed(add, {}, { key: caller }))).toMatchObject({ status: 403, code: "FORBIDDEN" });
  });

  it("is refused if a member, a revoked client or a replaced key signed it", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const { jwk, ...peer } = stolenPeerKey(c.agent.config.stateDir, c.made.peer_id);
    const asPeer = { ...peer, keyId: peer.peerId, clientId: peer.peerId } as never;
    const inOperatorsName = { ...operator, secretKey: peer.secretKey };
    for (const key of [asPeer, inOperatorsName])
      expect(await sendRaw(b.agent, signed(LIST, {}, { key }))).toMatchObject(unauthorized);
    const hour = await createTokenForge(a.made)({ key: jwk });
    expect(await sendRaw(b.agent, { ...LIST, token: hour })).toMatchObject(unauthorized);

    const made = await a.client.createCredential({ scopes: ["peers.read"] });
    const byMade = () => sendRaw(b.agent, signed(LIST, {}, { key: operatorOf(made) }));
    await until("B knows the client", async () => (await byMade()).status === 200);
    await a.client.deleteCredential(made.client_id);
    await until("B knows that it was revoked", async () => (await byMade()).status === 401);

    const rotated = await a.client.rotateClusterCredentials({ now: true });
    await until("B knows that it was replaced", async () => (await sendRaw(b.agent, signed(LIST))).status === 401);
    expect(await sendRaw(b.agent, signed(LIST, {}, { key: operatorOf(rotated) }))).toMatchObject({ status: 200 });
  });
});

describe("a member that relays a request", () => {
  let cluster: TestCluster;
  let thief: BareMember;
  const operator = () => operatorOf(cluster.at(0).made);
  beforeAll(async () => {
    cluster = await startLoopbackCluster(3);
    thief = await stealMember(cluster.at(2), cluster.authority);
    for (const { agent, made } of [cluster.at(0), cluster.at(1)]) await thief.linkTo(agent.address(), made.peer_id);
  });
  afterAll(async () => {
    thief?.stop();
    await cluster?.remove();
  });

  /** Builds a request as an operator would hand it to a member for relaying. */
  const given = (method: string, path: string, body?: object, peer?: PeerId) => {
    const text = body === undefined ? undefined : JSON.stringify(body);
    const id = base64urlFromBytes(crypto.randomBytes(16));
    const terms = { tokenId: id, ttlSeconds: 60, request: requestDigest(method, path, text ?? ""), peer };
    const token = signToken(crypto, operator(), terms, Date.now());
    return { id, method, path, token, ...(text === undefined ? {} : { body: text }) };
  };

  it("can relay it once, and cannot change it", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const body = { name: "relayed", source_peer_id: a.made.peer_id, target_peer_id: b.made.peer_id };
    const create = given("POST", "/v1/services", body);
    const toItself = JSON.stringify({ ...body, target_peer_id: cluster.at(2).made.peer_id });
    for (const change of [{ path: "/v1/peers" }, { path: "/v1/services?x=1" }, { body: toItself }])
      expect(await thief.relay(a.made.peer_id, { ...create, ...change })).toMatchObject(unauthorized);
    const first = await thief.relay(a.made.peer_id, create);
    expect(first).toMatchObject({ status: 201, body: { name: "relayed" } });
    expect(await thief.relay(a.made.peer_id, create)).toEqual(first);
    const again = { ...create, id: base64urlFromBytes(crypto.randomBytes(16)) };
    expect(await thief.relay(a.made.peer_id, again)).toMatchObject({ status: 400 });
    expect((await b.client.allServices()).filter(({ name }) => name === "relayed")).toHaveLength(1);
  });

  it("cannot redirect it to another peer, not even a request to leave", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const forB = given("GET", "/v1/peers", undefined, b.made.peer_id);
    expect(await thief.relay(a.made.peer_id, forB)).toMatchObject(unauthorized);
    expect(await thief.relay(b.made.peer_id, forB)).toMatchObject({ status: 200 });
    for (const peer of [undefined, c.made.peer_id]) {
      const leave = given("DELETE", "/v1/peers/self", undefined, peer);
      for (const { agent, made } of [a, b]) {
        expect(await thief.relay(made.peer_id, leave)).toMatchObject(unauthorized);
        expect(await sendRaw(agent, leave)).toMatchObject(unauthorized);
      }
    }
    for (const { client } of [a, b]) expect(await client.getStatus()).toMatchObject({ standing: "member" });
  });

  it("cannot use a one-hour token", async () => {
    const { access_token: token } = await cluster.at(0).client.getToken();
    for (const request of [given("GET", "/v1/peers"), given("POST", "/v1/credentials", {})])
      expect(await thief.relay(cluster.at(1).made.peer_id, { ...request, token })).toMatchObject(unauthorized);
  });
});

describe("a client with several endpoints", () => {
  it("signs a request about the answering peer for the endpoint that answers", async () => {
    const cluster = await startLoopbackCluster(2);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const client = createClient({
      endpoints: [a, b].map(({ agent }) => `https://${agent.address()}`),
      trust: { type: "fingerprints", sha256: [a, b].map(({ made }) => made.tls_fingerprint) },
      auth: { type: "credentials", clientId: a.made.client_id, clientSecret: a.made.client_secret },
    });
    try {
      expect(await client.sync()).toEqual({ linked_peers: 1 });
      const viaB = client.viaPeer(b.made.peer_id);
      expect(await viaB.createService({ target_peer_id: a.made.peer_id })).toMatchObject({
        source_peer_id: b.made.peer_id,
      });
      await a.agent.agent.stop();
      expect(await client.sync()).toHaveProperty("linked_peers");
      expect(await client.createService({ target_peer_id: a.made.peer_id })).toMatchObject({
        source_peer_id: b.made.peer_id,
      });
    } finally {
      client.close();
      await cluster.remove();
    }
  });
});

describe("an honest member that is given a token for an hour", () => {
  it("says that relayed requests must be signed individually", async () => {
    const cluster = await startLoopbackCluster(2);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const { access_token: token } = await a.client.getToken();
    const viaB = { "x-arctic-peer": b.made.peer_id };
    const signature = { status: 422, code: "SIGNATURE_NEEDED" };
    try {
      expect(await sendRaw(a.agent, { method: "GET", path: "/v1/peers", token })).toMatchObject({ status: 200 });
      expect(await sendRaw(a.agent, { method: "GET", path: "/v1/peers", token, headers: viaB })).toMatchObject(
        signature,
      );
      // Only the agent that received the secret can sign decisions.
      const create = { method: "POST", path: "/v1/credentials", token, body: '{"scopes":["admin"]}' };
      expect(await sendRaw(a.agent, create)).toMatchObject({ status: 201, body: { created_by: a.made.client_id } });
      expect(await sendRaw(b.agent, create)).toMatchObject(signature);
    } finally {
      await cluster.remove();
    }
  });
});

describe("an operator whose clock is wrong", () => {
  const authority = createAuthority();
  afterEach(() => void vi.restoreAllMocks());
  afterAll(() => authority.remove());

  it.each([60, -60])("by %i minutes follows the agent's, for requests and decisions", async (minutes) => {
    const agent = await startTestAgent(authority.rootsPath, {});
    const made = await bootstrapped(agent, authority.issue(), "right");
    const client = clientOf(agent, made);
    vi.spyOn(systemClock, "now").mockImplementation(() => Date.now() + minutes * MINUTE_MS);
    try {
      const events = clientOf(agent, made).events();
      expect((await events.next()).value).toMatchObject({ type: "opened" });
      await events.return();
      expect(await client.allPeers()).toHaveLength(1);
      const { created_at } = await client.createCredential({ scopes: ["peers.read"] });
      expect(Math.abs(Date.parse(created_at) - Date.now())).toBeLessThan(MINUTE_MS);
    } finally {
      client.close();
      await agent.remove();
    }
  });
});
