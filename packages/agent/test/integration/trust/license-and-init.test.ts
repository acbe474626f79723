import { base64urlFromBytes, createId, createIdentity, type License, rfc3339FromMs } from "@arctic/core";
import { bootstrapped, clientOf, startTestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { crypto } from "@arctic/testkit/agents/records.ts";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { systemClock as clientClock } from "../../../../client/src/base/clock.ts";
import { systemClock } from "../../../src/base/host/clock.ts";
import { loneAgent } from "../../helpers/lone-agent.ts";

const DAY_MS = 86_400_000;

describe("a new license", () => {
  let cluster: TestCluster;
  const later = (terms: Partial<License> = {}) =>
    cluster.authority.issue({
      license_id: cluster.license.license_id,
      issued_at: rfc3339FromMs(Date.parse(cluster.license.issued_at) + 60_000),
      max_nodes: 20,
      ...terms,
    });

  beforeAll(async () => {
    cluster = await startLoopbackCluster(3);
  });
  afterAll(async () => {
    await cluster?.remove();
  });

  it("reaches all peers, and can be installed again", async () => {
    const renewed = later({ expires_at: rfc3339FromMs(Date.now() + 500 * DAY_MS) });
    const reply = await cluster.at(1).client.putLicense(renewed);
    expect(reply).toMatchObject({ license: renewed, state: "valid", days_left: 499 });
    for (const { client } of cluster.members)
      await until("the license everywhere", async () => (await client.getLicense()).license.max_nodes === 20);
    expect(await cluster.at(2).client.putLicense(renewed)).toMatchObject({ hash: reply.hash });
    await cluster.at(2).agent.restart();
    await until("the license outlives a restart", async () =>
      cluster
        .at(2)
        .client.getLicense()
        .then(({ hash }) => hash === reply.hash),
    );
    await cluster.settle();
    expect((await cluster.at(0).client.getStatus()).other_license_hashes).toEqual([]);
  });

  it("is refused if it is not a successor, belongs to another customer or root, or was changed", async () => {
    const { client } = cluster.at(0);
    const before = await client.getLicense();
    const refused = (license: object) => expect(client.putLicense(license)).rejects;
    await refused(cluster.license).toMatchObject({ status: 422, code: "LICENSE_INVALID" });
    await refused(cluster.authority.issue()).toMatchObject({ status: 422, code: "LICENSE_INVALID" });
    await refused({ ...later(), max_nodes: 9_999 }).toMatchObject({ status: 422, code: "LICENSE_INVALID" });
    await refused(later({ customer_id: createId("cust", crypto, Date.now()) })).toMatchObject({
      status: 422,
      code: "LICENSE_MISMATCH",
    });
    const foreign = createAuthority();
    await refused(foreign.issue()).toMatchObject({ status: 422, code: "LICENSE_INVALID" });
    foreign.remove();
    expect(await client.getLicense()).toEqual(before);
  });

  it("is refused with the name of the wrong field", async () => {
    const { client } = cluster.at(0);
    const { max_nodes: _, ...short } = later();
    await expect(client.putLicense(short)).rejects.toMatchObject({
      status: 400,
      message: expect.stringMatching(/body\.license: .*max_nodes/),
    });
    await expect(client.putLicense({ ...later(), max_nodes: "many" })).rejects.toMatchObject({
      status: 400,
      message: expect.stringContaining("max_nodes"),
    });
  });
});

describe("a host that is open to a cluster", () => {
  it("closes after an hour, and can be opened again to one key or to all clusters", async () => {
    const authority = createAuthority();
    const start = () => startTestAgent(authority.rootsPath);
    const founder = await start();
    const guest = await start();
    const license = authority.issue();
    const made = await bootstrapped(founder, license, "founder");
    const guestMade = await bootstrapped(guest, license, "guest");
    const client = clientOf(founder, made);
    const guestClient = clientOf(guest, guestMade);
    try {
      // Advance the clocks of both the agents and the operator.
      for (const clock of [systemClock, clientClock])
        vi.spyOn(clock, "now").mockImplementation(() => Date.now() + 2 * 3_600_000);
      for (const agent of [founder, guest]) await agent.restart();
      const add = () => client.addPeer({ address: guest.address() });
      await expect(add()).rejects.toMatchObject({
        status: 422,
        code: "HANDSHAKE_FAILED",
        message: expect.stringContaining("--reopen"),
      });
      expect((await guestClient.getStatus()).open_until).toBeUndefined();
      await expect(guestClient.reopen()).rejects.toMatchObject({ status: 400, code: "MISSING_FIELD" });
      const other = createIdentity(crypto, Date.now());
      await guestClient.reopen({ accept_key: base64urlFromBytes(other.publicKey) });
      await expect(add()).rejects.toMatchObject({ code: "HANDSHAKE_FAILED" });
      const { open_until } = await guestClient.reopen({ accept_anybody: true });
      expect(Date.parse(open_until) - systemClock.now()).toBeGreaterThan(3_500_000);
      await guest.restart();
      expect((await guestClient.getStatus()).open_until).toBe(open_until);
      expect(await add()).toMatchObject({ id: guestMade.peer_id });
      await until("it is a member", async () => (await client.getStatus()).converged);
    } finally {
      vi.restoreAllMocks();
      for (const one of [client, guestClient]) one.close();
      for (const agent of [founder, guest]) await agent.remove();
      authority.remove();
    }
  });
});

describe("cluster init", () => {
  const lone = loneAgent();

  it("changes nothing on a standalone peer, and creates a new cluster with force", async () => {
    const { agent, authority } = lone;
    const made = await bootstrapped(agent, authority.issue(), "alone");
    const client = clientOf(agent, made);
    expect(await client.initCluster()).toEqual({ cluster_id: made.cluster_id, client_id: made.client_id });
    const other = await client.createCredential({ scopes: ["admin"] });
    const recreated = await client.initCluster({ force: true });
    expect(recreated.cluster_id).not.toBe(made.cluster_id);
    expect(recreated.client_id.slice(4)).toBe(recreated.cluster_id.slice(4));
    await expect(client.allPeers()).rejects.toMatchObject({ status: 401 });
    await expect(clientOf(agent, other).allPeers()).rejects.toMatchObject({ status: 401 });

    const fresh = clientOf(agent, {
      ...made,
      client_id: recreated.client_id,
      client_secret: recreated.client_secret ?? "",
    });
    expect(await fresh.getIdentity()).toMatchObject({ cluster_id: recreated.cluster_id, peer_id: made.peer_id });
    expect((await fresh.allCredentials()).map(({ client_id }) => client_id)).toEqual([recreated.client_id]);
    await agent.restart();
    expect(await fresh.getStatus()).toMatchObject({ cluster_id: recreated.cluster_id, standing: "member" });
    for (const one of [client, fresh]) one.close();
  });

  it("is refused if there are other members, and says what to do", async () => {
    const cluster = await startLoopbackCluster(2);
    try {
      const a = cluster.at(0);
      const b = cluster.at(1);
      for (const body of [{}, { force: true }])
        await expect(a.client.initCluster(body)).rejects.toMatchObject({
          status: 409,
          code: "CONFLICT",
          message: expect.stringMatching(/not standalone.*peers\/self/),
        });
      await expect(a.client.initCluster({ force: "yes" } as never)).rejects.toMatchObject({
        status: 400,
        message: expect.stringContaining("body.force"),
      });
      await a.client.deletePeer(b.made.peer_id);
      expect((await a.client.initCluster({ force: true })).client_secret).toMatch(/^sec_/);
    } finally {
      await cluster.remove();
    }
  });
});
