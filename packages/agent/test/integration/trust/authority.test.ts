import { createServer, type Server } from "node:https";
import { createSecret } from "@arctic/client/signing";
import { admitPeer, createClient, type Identity, revoke, rfc3339FromMs, rotateKey } from "@arctic/core";
import { createTlsIdentity } from "@arctic/dataplane";
import { bootstrapped, clientOf, startTestAgent, type TestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { crypto, foundedFor, newIdentity, newOperator, recordOf } from "@arctic/testkit/agents/records.ts";
import { createTokenForge, operatorOf } from "@arctic/testkit/agents/tokens.ts";
import { startSteppedClock } from "@arctic/testkit/doubles/stepped-clock.ts";
import { afterEach, describe, expect, it, onTestFinished } from "vitest";
import { WebSocketServer } from "ws";
import { systemClock } from "../../../src/base/host/clock.ts";
import { push, startBareMember, stealMember } from "../../helpers/bare-member.ts";
import { sendRaw } from "../../helpers/network/raw-request.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function clusterOf(size: number, clock = systemClock): Promise<TestCluster> {
  const cluster = await startLoopbackCluster(size, () => ({ clock }));
  cleanups.push(() => cluster.remove());
  return cluster;
}

async function agentOf(authority: Authority): Promise<TestAgent> {
  const agent = await startTestAgent(authority.rootsPath);
  cleanups.push(() => agent.remove());
  return agent;
}

describe("an outsider without a license", () => {
  it("learns nothing of the cluster from a peer that dials its address", async () => {
    const cluster = await clusterOf(2);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const port = Number(b.agent.address().split(":")[1]);
    await b.agent.agent.stop();
    const heard: Record<string, unknown>[] = [];
    const server = await listenOn(port, heard);
    cleanups.push(() => server.close());
    const hello = await until("A dials what it takes for B", () => heard[0]);
    expect(hello.type).toBe("hello");
    const told = JSON.stringify(heard);
    const { license } = cluster;
    for (const secret of [license.license_id, license.customer_id, a.made.cluster_id, b.made.peer_id])
      expect(told).not.toContain(secret);
  });

  it("cannot take over a new host, whether it is open or not", async () => {
    const cluster = await clusterOf(1);
    const { authority, license } = cluster;
    const open = await agentOf(authority);
    const shut = await agentOf(authority);
    const made = await bootstrapped(open, license, "open");
    const stranger = shut.stranger();
    const shutMade = await stranger.bootstrap({ license, name: "shut", addresses: [shut.address()] });
    stranger.close();

    const foreign = createAuthority();
    cleanups.push(() => foreign.remove());
    const outsider = newIdentity();
    const forged = foreign.issue({ customer_id: license.customer_id, license_id: license.license_id });
    const secret = createSecret(crypto);
    const operator = newOperator(secret);
    const founded = foundedFor(outsider.peerId, operator, license.customer_id);
    const member = startBareMember({ identity: outsider, license: forged, authority: foreign, cluster: founded });
    cleanups.push(() => member.stop());
    const by = { crypto, operator, customerId: license.customer_id, now: Date.now() };
    for (const [agent, { peer_id }] of [
      [open, made],
      [shut, shutMade],
    ] as const)
      expect(await member.invite(agent.address(), admitPeer(by, peer_id))).toBe("join_failed");
    for (const [agent, own] of [
      [open, made],
      [shut, shutMade],
    ] as const) {
      const client = clientOf(agent, own);
      cleanups.push(() => client.close());
      expect(await client.getStatus()).toMatchObject({ cluster_id: own.cluster_id, standing: "member" });
      expect((await client.allPeers()).map(({ id }) => id)).toEqual([own.peer_id]);
      const token = await createTokenForge({ client_id: operator.clientId, client_secret: secret })();
      expect(await sendRaw(agent, { method: "GET", path: "/v1/peers", token })).toMatchObject({ status: 401 });
    }

    await expect(cluster.at(0).client.addPeer({ address: shut.address() })).rejects.toMatchObject({
      code: "HANDSHAKE_FAILED",
      message: expect.stringContaining("--accept-key"),
    });
    await cluster.at(0).client.addPeer({ address: open.address() });
    expect((await cluster.at(0).client.allPeers()).map(({ name }) => name).sort()).toEqual(["open", "peer-0"]);
  });
});

describe("a member", () => {
  /** Starts a cluster whose last member's key was stolen, with a service between the other two members. */
  async function betrayed(clock = systemClock) {
    const cluster = await clusterOf(3, clock);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const thief = await stealMember(c, cluster.authority);
    cleanups.push(() => thief.stop());
    const say = await thief.linkTo(a.agent.address(), a.made.peer_id);
    const customerId = cluster.license.customer_id;
    const by = (operator: ReturnType<typeof newOperator>, now = Date.now()) => ({ crypto, operator, customerId, now });
    const record = (owner: Identity, kind: string, id: string, body: object, now = Date.now()) =>
      recordOf(owner, kind, id, body as never, now * 1024, customerId);
    return { cluster, a, b, c, thief, say, by, record };
  }

  it("cannot create tokens or clients, nor write records of other owners", async () => {
    const { a, b, c, thief, say, by, record } = await betrayed();
    const before = await b.client.allCredentials();
    const forge = createTokenForge(a.made);
    const asPeer = { header: { kid: c.made.peer_id }, claims: { iss: c.made.peer_id, sub: a.made.client_id } };
    for (const change of [{}, asPeer]) {
      const token = await forge({ ...change, key: thief.jwk });
      for (const { agent } of [a, b])
        expect(await sendRaw(agent, { method: "GET", path: "/v1/cluster/credentials", token })).toMatchObject({
          status: 401,
        });
    }
    const own = newOperator();
    const service = { name: "in b's name", target_peer_id: c.made.peer_id, routes: [] };
    const records = [
      createClient(by(own), own, ["admin"]),
      { ...createClient(by(own), own, ["admin"]), owner: operatorOf(a.made).keyId },
      record(thief.identity, "credential", own.clientId, { scopes: ["admin"] }),
      { ...record(thief.identity, "service", "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV", service), owner: b.made.peer_id },
    ];
    await push(thief, say, records, b.client);
    for (const { client } of [a, b]) {
      expect(await client.allCredentials({ include_revoked: "true" })).toEqual(
        before.map((credential) => ({ ...credential, is_current: expect.any(Boolean) })),
      );
      expect(await client.allServices()).toEqual([]);
    }
  });

  it("cannot lock operators out or rename the cluster", async () => {
    const { a, b, c, thief, say, by, record } = await betrayed();
    const own = newOperator();
    const rotation = { ...own, clientId: a.made.client_id, keyId: `rot_${own.keyId.slice(4)}` as const };
    const earlier = Date.now() - 2 * 86_400_000;
    const claimed = foundedFor(c.made.peer_id, own, a.made.customer_id).clusterId;
    const records = [
      rotateKey(by(rotation, earlier), rotation, [a.made.client_id], 0),
      rotateKey(by(own), rotation, [a.made.client_id], 0),
      revoke(by(own), a.made.client_id, "locked out"),
      record(thief.identity, "revocation", a.made.client_id, { reason: "x", revoked_at: rfc3339FromMs(Date.now()) }),
    ];
    await push(thief, say, records, b.client, { cluster_id: claimed });
    for (const { client } of [a, b]) {
      expect(await client.getIdentity()).toMatchObject({ cluster_id: a.made.cluster_id });
      expect(await client.getClusterCredentials()).toMatchObject({
        client_id: a.made.client_id,
        secrets: [{ secret_id: a.made.client_id, is_current: true }],
      });
    }
  });

  it("cannot admit peers", async () => {
    // A member lets a stranger wait a minute for its admission.
    const clock = startSteppedClock(10);
    onTestFinished(clock.stop);
    const { cluster, a, b, thief, say, by, record } = await betrayed(clock);
    const own = newOperator();
    const link = thief.driver.node.peers.get(a.made.peer_id)?.link;
    const sybils = Array.from({ length: 300 }, newIdentity);
    const admitted_at = rfc3339FromMs(Date.now());
    for (let from = 0; from < sybils.length; from += 60) {
      const some = sybils.slice(from, from + 60);
      say({
        type: "push",
        records: some.map(({ peerId }) => record(thief.identity, "admission", peerId, { admitted_at })),
      });
      say({ type: "push", records: some.map(({ peerId }) => foundedFor(peerId, own, by(own).customerId).records[1]) });
    }
    await until("A has closed the link", () => thief.driver.node.peers.get(a.made.peer_id)?.link !== link);
    await a.client.updatePeer(a.made.peer_id, { description: "written later" });
    await until(
      "B has A's later record",
      async () => (await b.client.getPeer(a.made.peer_id)).description === "written later",
    );
    expect(a.agent.logLines.join("")).toContain("gossip.refused");
    for (const { client } of [a, b]) expect((await client.getStatus()).totals.members).toBe(3);
    // One of the Sybil peers connects directly, using the license that the thief knows.
    const [identity = newIdentity()] = sybils;
    const { license, authority } = cluster;
    const records = [
      ...thief.driver.node.registry.all(),
      record(thief.identity, "admission", identity.peerId, { admitted_at }),
    ];
    const sybil = startBareMember({ identity, license, authority, cluster: { clusterId: a.made.cluster_id, records } });
    cleanups.push(() => sybil.stop());
    await sybil.linkTo(b.agent.address(), b.made.peer_id);
    await a.client.createService({ name: "secret", target_peer_id: b.made.peer_id });
    await until("B has the service", async () => (await b.client.allServices()).length === 1);
    // Everything that B has sent arrives before the link closes.
    await until("B has closed the link", () => sybil.driver.node.peers.get(b.made.peer_id)?.link === undefined);
    expect((await b.client.getStatus()).totals.members).toBe(3);
    expect(sybil.driver.node.registry.live("service")).toEqual([]);
  });
});

describe("an operator who may add peers", () => {
  it("does not become an admin by adding peers", async () => {
    const cluster = await clusterOf(2);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const narrow = await a.client.createCredential({ scopes: ["peers.write"] });
    const client = clientOf(a.agent, narrow);
    cleanups.push(() => client.close());
    const laptop = await agentOf(cluster.authority);
    const made = await bootstrapped(laptop, cluster.license, "laptop");
    expect(await client.addPeer({ address: laptop.address() })).toMatchObject({ id: made.peer_id });
    const forbidden = { status: 403, code: "FORBIDDEN" };
    await expect(client.getClusterCredentials()).rejects.toMatchObject(forbidden);
    await expect(client.createCredential({ scopes: ["admin"] })).rejects.toMatchObject(forbidden);
    await expect(client.rotateClusterCredentials()).rejects.toMatchObject(forbidden);
    await expect(client.deleteCredential(a.made.client_id)).rejects.toMatchObject(forbidden);
    // The bootstrap client lost its rights when the peer left its first cluster.
    const former = clientOf(laptop, made);
    cleanups.push(() => former.close());
    await expect(former.allPeers()).rejects.toMatchObject({ status: 401 });

    const thief = await stealMember({ agent: laptop, made, client }, cluster.authority);
    cleanups.push(() => thief.stop());
    const say = await thief.linkTo(b.agent.address(), b.made.peer_id);
    const friend = newOperator();
    const by = { crypto, customerId: cluster.license.customer_id, now: Date.now() };
    const narrowKey = operatorOf(narrow);
    const formerKey = operatorOf(made);
    const rotation = { ...friend, clientId: a.made.client_id, keyId: `rot_${friend.keyId.slice(4)}` as const };
    const records = [narrowKey, formerKey].flatMap((operator) => [
      createClient({ ...by, operator }, friend, ["admin"]),
      rotateKey({ ...by, operator }, rotation, [a.made.client_id], 0),
      revoke({ ...by, operator }, a.made.client_id, "locked out"),
    ]);
    await push(thief, say, records, a.client);
    for (const one of [a.client, b.client]) {
      expect((await one.allCredentials()).map(({ client_id }) => client_id).sort()).toEqual(
        [a.made.client_id, narrow.client_id].sort(),
      );
      expect((await one.getClusterCredentials()).secrets).toHaveLength(1);
    }
  });
});

describe("a cluster whose first host is gone", () => {
  it("keeps its id and its operators when another host is added", async () => {
    const cluster = await clusterOf(3);
    const first = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const other = await b.client.createCredential({ scopes: ["admin"] });
    const credentials = await b.client.getClusterCredentials();
    await cluster.settle();
    await first.agent.agent.stop();
    await b.client.deletePeer(first.made.peer_id, "the host died");
    const fresh = await agentOf(cluster.authority);
    const made = await bootstrapped(fresh, cluster.license, "fresh");
    await c.client.addPeer({ address: fresh.address() });
    for (const agent of [b.agent, c.agent, fresh])
      for (const secret of [first.made, other]) {
        const client = clientOf(agent, secret);
        cleanups.push(() => client.close());
        await until("they agree", async () => (await client.getStatus()).converged);
        expect(await client.getClusterCredentials()).toEqual(credentials);
        expect(await client.getIdentity()).toMatchObject({ cluster_id: first.made.cluster_id });
      }
    const former = clientOf(fresh, made);
    cleanups.push(() => former.close());
    await expect(former.allPeers()).rejects.toMatchObject({ status: 401 });
  });
});

/** A server that impersonates a peer. It records the first message of each link and disconnects. */
async function listenOn(port: number, heard: Record<string, unknown>[]): Promise<Server> {
  const tls = createTlsIdentity();
  const server = createServer({ key: tls.privateKey, cert: tls.certificate, minVersion: "TLSv1.3" });
  const sockets = new WebSocketServer({ server, path: "/v1/gossip", handleProtocols: () => "arctic.gossip.v1" });
  sockets.on("connection", (socket) =>
    socket.on("message", (data) => {
      heard.push(JSON.parse(String(data)));
      socket.close();
    }),
  );
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return server;
}
