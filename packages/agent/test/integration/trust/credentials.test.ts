import { type Client, createClient, scopeName } from "@arctic/client";
import type { ClientId } from "@arctic/core";
import { clientOf, type TestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { newOperator } from "@arctic/testkit/agents/records.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Clock, systemClock } from "../../../src/base/host/clock.ts";

/**
 * The system clock, but without the heartbeats of event streams. A heartbeat would close a stream whose token is no
 * longer valid.
 */
const withoutHeartbeats: Clock = {
  ...systemClock,
  every: (intervalMs, callback) => (intervalMs === 15_000 ? () => undefined : systemClock.every(intervalMs, callback)),
};

describe("credentials in a cluster of three", () => {
  let cluster: TestCluster;
  const open: Client[] = [];
  const as = (agent: TestAgent, made: { client_id: ClientId; client_secret: string }): Client => {
    const client = clientOf(agent, made);
    open.push(client);
    return client;
  };
  const withToken = async (agent: TestAgent, token: string): Promise<Client> => {
    const client = createClient({
      endpoints: [`https://${agent.address()}`],
      trust: { type: "fingerprints", sha256: [agent.agent.status().tlsFingerprint ?? ""] },
      auth: { type: "token", token },
    });
    open.push(client);
    return client;
  };

  beforeAll(async () => {
    cluster = await startLoopbackCluster(3, () => ({ clock: withoutHeartbeats }));
  });
  afterAll(async () => {
    for (const client of open) client.close();
    await cluster?.remove();
  });

  it("makes a client whose secret is shown once and works on every peer", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const made = await a.client.createCredential({ scopes: ["peers.read", scopeName("services.write")] });
    expect(made).toMatchObject({
      scopes: [scopeName("peers.read"), scopeName("services.write")],
      created_by: a.made.client_id,
      is_shared: false,
      is_current: false,
    });
    expect(made.client_secret).toMatch(/^sec_[A-Za-z0-9_-]{43}$/);
    await cluster.settle();
    for (const { agent } of [b, c]) expect(await as(agent, made).allPeers()).toHaveLength(3);
    await expect(as(b.agent, made).allServices()).rejects.toMatchObject({ status: 403, code: "FORBIDDEN" });
    const listed = await c.client.allCredentials();
    expect(listed).toHaveLength(2);
    expect(JSON.stringify(listed)).not.toContain(made.client_secret);
    expect(listed.find(({ is_shared }) => is_shared)).toMatchObject({ client_id: a.made.client_id, is_current: true });
  });

  it("gives a client at most its creator's scopes, and none by default", async () => {
    const a = cluster.at(0);
    const narrow = await a.client.createCredential({ scopes: ["credentials.write", "peers.read"] });
    const client = as(a.agent, narrow);
    await expect(client.createCredential({ scopes: ["admin"] })).rejects.toMatchObject({
      status: 403,
      code: "FORBIDDEN",
    });
    await expect(client.createCredential({ scopes: ["services.read"] })).rejects.toMatchObject({ status: 403 });
    for (const body of [{ name: "x" }, { name: "x", scopes: [] }] as never[]) {
      const refusal = { status: 400, message: expect.stringContaining("scopes") };
      await expect(client.createCredential(body)).rejects.toMatchObject(refusal);
      await expect(client.createLogin(body)).rejects.toMatchObject(refusal);
    }
  });

  it("lists in pages, without the revoked ones unless asked", async () => {
    const { client } = cluster.at(1);
    const all = await client.allCredentials();
    const first = await client.listCredentials({ limit: 2 });
    expect(first.credentials).toEqual(all.slice(0, 2));
    const paged = await client.allCredentials({ limit: 2 });
    expect(paged).toEqual(all);
    const gone = await client.createCredential({ scopes: ["peers.read"] });
    await client.deleteCredential(gone.client_id);
    expect((await client.allCredentials()).map(({ client_id }) => client_id)).not.toContain(gone.client_id);
    const withRevoked = await client.allCredentials({ include_revoked: "true" });
    const ended = withRevoked.find(({ client_id }) => client_id === gone.client_id);
    expect(ended).toMatchObject({
      revoked_at: expect.stringMatching(/Z$/),
      revoked_by: cluster.at(0).made.client_id,
      reason: expect.stringContaining("operator"),
    });
  });

  it("ends a revoked client's tokens at once on every peer", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const made = await a.client.createCredential({ scopes: ["peers.read"] });
    const { access_token } = await as(a.agent, made).getToken();
    await cluster.settle();
    const clients = await Promise.all([a, b, c].map(({ agent }) => withToken(agent, access_token)));
    for (const client of clients) expect(await client.allPeers()).toHaveLength(3);
    await b.client.deleteCredential(made.client_id);
    await expect(clients[1]?.allPeers()).rejects.toMatchObject({ status: 401, code: "UNAUTHORIZED" });
    for (const client of clients) {
      await until("the token fails everywhere", () =>
        client.allPeers().then(
          () => false,
          (error) => error.status === 401,
        ),
      );
    }
    await expect(as(c.agent, made).getToken()).rejects.toMatchObject({ status: 401 });
    await b.client.deleteCredential(made.client_id);
  });

  it("lets only a client's creators revoke it, and reports unknown ids", async () => {
    const { client, made, agent } = cluster.at(0);
    await expect(client.deleteCredential(made.client_id)).rejects.toMatchObject({
      status: 422,
      code: "CANNOT_REVOKE_CURRENT",
    });
    await expect(client.deleteCredential(newOperator().clientId)).rejects.toMatchObject({ status: 404 });
    const forbidden = { status: 403, code: "FORBIDDEN" };
    const one = await client.createCredential({ scopes: ["admin"] });
    const other = await client.createCredential({ scopes: ["admin"] });
    const grandchild = await as(agent, one).createCredential({ scopes: ["admin"] });
    await expect(as(agent, one).deleteCredential(made.client_id)).rejects.toMatchObject(forbidden);
    await expect(as(agent, one).deleteCredential(other.client_id)).rejects.toMatchObject(forbidden);
    await expect(as(agent, other).deleteCredential(grandchild.client_id)).rejects.toMatchObject(forbidden);
    await as(agent, one).deleteCredential(grandchild.client_id);
    await client.deleteCredential(one.client_id);
    expect(await as(agent, other).allCredentials()).toContainEqual(
      expect.objectContaining({ client_id: other.client_id, is_current: true }),
    );
  });

  it("keeps the decisions of a revoked client, except those after the given time", async () => {
    const { client, agent } = cluster.at(0);
    const left = await client.createCredential({ scopes: ["admin"] });
    const stolen = await client.createCredential({ scopes: ["admin"] });
    const heirOfLeft = await as(agent, left).createCredential({ scopes: ["peers.read"] });
    const heirOfStolen = await as(agent, stolen).createCredential({ scopes: ["peers.read"] });
    await expect(client.deleteCredential(left.client_id)).rejects.toMatchObject({
      details: { remaining_access: { credentials: [{ client_id: heirOfLeft.client_id }] } },
    });
    await client.deleteCredential(left.client_id, { keep_created: "true" });
    // At the first revocation, the operator does not yet know how long ago the secret was stolen.
    await client.deleteCredential(stolen.client_id, { keep_created: "true" });
    await client.deleteCredential(stolen.client_id, { decisions_until: "1970-01-01T00:00:00Z" });
    expect(await as(agent, heirOfLeft).allPeers()).toHaveLength(3);
    await expect(as(agent, heirOfStolen).allPeers()).rejects.toMatchObject({ status: 401 });
    const listed = (await client.allCredentials({ include_revoked: "true" })).map(({ client_id }) => client_id);
    expect(listed).toContain(heirOfLeft.client_id);
    expect(listed).not.toContain(heirOfStolen.client_id);
  });

  it("rotates the shared secret on any peer, and keeps the old one valid for a day", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const before = await a.client.getClusterCredentials();
    expect(before).toMatchObject({ client_id: a.made.client_id, secrets: [{ is_current: true }] });
    const rotated = await b.client.rotateClusterCredentials();
    expect(rotated.client_id).toBe(a.made.client_id);
    expect(Date.parse(rotated.previous_accepted_until) - Date.parse(rotated.rotated_at)).toBe(24 * 3_600_000);
    await cluster.settle();
    for (const { agent } of [a, b, c]) {
      expect(await as(agent, rotated).allPeers()).toHaveLength(3);
      expect(await as(agent, a.made).allPeers()).toHaveLength(3);
    }
    const after = await c.client.getClusterCredentials();
    expect(after.secrets).toMatchObject([
      { secret_id: rotated.rotation_id, is_current: true },
      { secret_id: a.made.client_id, is_current: false, accepted_until: rotated.previous_accepted_until },
    ]);
    expect(JSON.stringify(after)).not.toMatch(/sec_|secret_hash/);
  });

  it("accepts both secrets of two simultaneous rotations, and shows the latest as current", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const [one, two] = await Promise.all([a.client.rotateClusterCredentials(), c.client.rotateClusterCredentials()]);
    await cluster.settle();
    const current = await Promise.all(
      cluster.members.map(async ({ client }) => (await client.getClusterCredentials()).secrets[0]?.secret_id),
    );
    expect(new Set(current).size).toBe(1);
    expect([one.rotation_id, two.rotation_id]).toContain(current[0]);
    for (const rotated of [one, two]) expect(await as(b.agent, rotated).allPeers()).toHaveLength(3);
  });

  it("refuses to rotate or list secrets without the scope for it", async () => {
    const { client, agent } = cluster.at(0);
    const reader = as(agent, await client.createCredential({ scopes: ["credentials.read"] }));
    expect(await reader.allCredentials()).not.toHaveLength(0);
    await expect(reader.rotateClusterCredentials()).rejects.toMatchObject({ status: 403 });
    await expect(reader.getClusterCredentials()).rejects.toMatchObject({ status: 403 });
    await expect(reader.createCredential({ scopes: ["admin"] })).rejects.toMatchObject({ status: 403 });
  });

  it.each([
    [{ scopes: ["peers.fly"] }, 400, /body\.scopes\.0/],
    [{ scopes: "admin" }, 400, /body\.scopes/],
    [{ scopes: ["admin", scopeName("admin")] }, 400, /body\.scopes\.1: this scope is listed twice/],
    [{ scopes: ["admin"], scope: ["admin"] }, 400, /scope/],
    [{ scopes: [7] }, 400, /body\.scopes\.0/],
  ])("refuses the body %j and names the field", async (body, status, message) => {
    await expect(cluster.at(0).client.createCredential(body as never)).rejects.toMatchObject({
      status,
      code: "INVALID_REQUEST",
      message: expect.stringMatching(message),
    });
  });

  it("logs each of these operations with the caller and without secrets", () => {
    const log = cluster.at(0).agent.logLines.map((line) => JSON.parse(line) as Record<string, unknown>);
    const shared = cluster.at(0).made.client_id;
    expect(log).toContainEqual(
      expect.objectContaining({
        event: "audit.create_credential",
        by: shared,
        status: 201,
        remote_address: "127.0.0.1",
      }),
    );
    expect(log).toContainEqual(
      expect.objectContaining({ event: "audit.delete_credential", level: "warn", code: "CANNOT_REVOKE_CURRENT" }),
    );
    expect(log).toContainEqual(
      expect.objectContaining({
        event: "audit.rotate_cluster_credentials",
        level: "warn",
        status: 403,
        code: "FORBIDDEN",
      }),
    );
    const rotations = cluster.members.flatMap(({ agent }) =>
      agent.logLines.filter((line) => line.includes("audit.rotate_cluster_credentials")),
    );
    expect(rotations.length).toBeGreaterThanOrEqual(3);
    const allLines = cluster.members.flatMap(({ agent }) => agent.logLines).join("");
    // A random request id can contain the first characters of a token.
    const withoutRequestIds = allLines.replaceAll(/"request_id":"[\w-]{22}"/g, "");
    expect(withoutRequestIds).not.toMatch(/sec_[A-Za-z0-9_-]{20}|eyJ/);
  });

  it("ends the old secret at once on every peer if requested", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const { secrets } = await b.client.getClusterCredentials();
    const stream = b.client.events();
    await stream.next();
    const rotated = await a.client.rotateClusterCredentials({ now: true });
    let last: unknown;
    for await (const event of stream) last = event;
    expect(last).toMatchObject({ type: "closed", code: "UNAUTHORIZED" });
    expect(rotated.previous_accepted_until).toBe(rotated.rotated_at);
    expect(secrets.length).toBeGreaterThan(1);
    const renewed = as(b.agent, rotated);
    await until("B has heard of it", () => renewed.allPeers().catch(() => undefined));
    expect((await renewed.getClusterCredentials()).secrets).toMatchObject([{ secret_id: rotated.rotation_id }]);
    for (const { client } of cluster.members)
      await expect(client.allPeers()).rejects.toMatchObject({
        status: 401,
        message: expect.stringContaining("was replaced"),
      });
  });
});

describe("a rotation by a peer whose clock is two minutes behind", () => {
  it("is still the current one", async () => {
    const slow: Clock = { ...systemClock, now: () => systemClock.now() - 120_000 };
    const cluster = await startLoopbackCluster(2, (index) => (index === 1 ? { clock: slow } : {}));
    try {
      const first = await cluster.at(0).client.rotateClusterCredentials();
      await cluster.settle();
      const second = await cluster.at(1).client.rotateClusterCredentials();
      await cluster.settle();
      for (const { client } of cluster.members) {
        const { secrets } = await client.getClusterCredentials();
        expect(secrets[0]).toMatchObject({ secret_id: second.rotation_id, is_current: true });
        expect(secrets.map(({ secret_id }) => secret_id)).toContain(first.rotation_id);
      }
    } finally {
      await cluster.remove();
    }
  });
});
