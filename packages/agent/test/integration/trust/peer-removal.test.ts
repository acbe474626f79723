import { bootstrapped, clientOf, startTestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { afterEach, describe, expect, it } from "vitest";

describe("the removal of a peer", () => {
  const cleanups: (() => Promise<void> | void)[] = [];
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  const clusterOf = async (size: number): Promise<TestCluster> => {
    const cluster = await startLoopbackCluster(size);
    cleanups.push(() => cluster.remove());
    return cluster;
  };

  it("returns the result, reaches all peers, and can be repeated", async () => {
    const cluster = await clusterOf(3);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    const gone = { state: "revoked", revoked_by: a.made.client_id, reason: "the host was sold" };
    const deleted = await a.client.deletePeer(b.made.peer_id, "the host was sold");
    expect(deleted).toMatchObject({ id: b.made.peer_id, ...gone });
    await until("C has heard of it", async () => (await c.client.getPeer(b.made.peer_id)).state === "revoked");
    expect(await c.client.getPeer(b.made.peer_id)).toMatchObject(gone);
    expect(await c.client.deletePeer(b.made.peer_id, "another reason")).toMatchObject(gone);
    expect((await a.client.getStatus()).totals.members).toBe(2);
    const lines = a.agent.logLines.filter((text) => text.includes("audit.delete_peer"));
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      { by: a.made.client_id, peer_id: b.made.peer_id, status: 200 },
    ]);
  });

  it("reaches the removed peer, which still answers its operators", async () => {
    const cluster = await clusterOf(3);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    await a.client.deletePeer(b.made.peer_id, "the host was sold");
    const ending = { standing: "revoked", revoked_by: a.made.client_id, reason: "the host was sold" };
    await until("B knows", async () => (await b.client.getStatus()).standing === "revoked");
    expect(await b.client.getStatus()).toMatchObject(ending);
    expect((await b.client.getReady()).checks).toContainEqual({
      name: "identity",
      status: "failing",
      reason: expect.stringMatching(/was revoked by cli_\w+: the host was sold/),
    });
    await expect(b.client.createService({ target_peer_id: c.made.peer_id })).rejects.toMatchObject({
      code: "PEER_LEFT",
    });
    await b.agent.restart();
    expect(await b.client.getStatus()).toMatchObject(ending);
    expect((await a.client.allPeers()).map(({ state }) => state).sort()).toEqual(["connected", "connected", "revoked"]);
  });

  it("reaches a peer that was away through any member", async () => {
    const cluster = await clusterOf(3);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const c = cluster.at(2);
    await b.agent.agent.stop();
    await a.client.deletePeer(b.made.peer_id, "lost");
    await until("C has heard of it", async () => (await c.client.getPeer(b.made.peer_id)).state === "revoked");
    await a.agent.agent.stop();
    await b.agent.restart();
    await until("B knows", async () => (await b.client.getStatus()).standing === "revoked");
    expect((await b.client.getStatus()).reason).toBe("lost");
  });

  it("keeps the peers that were added through it", async () => {
    const cluster = await clusterOf(2);
    const a = cluster.at(0);
    const b = cluster.at(1);
    const agent = await startTestAgent(cluster.authority.rootsPath);
    cleanups.push(() => agent.remove());
    const guest = await bootstrapped(agent, cluster.license, "guest");
    await b.client.addPeer({ address: agent.address() });
    await until("A is linked with it", async () => (await a.client.getPeer(guest.peer_id)).state === "connected");
    await a.client.deletePeer(b.made.peer_id);
    const client = clientOf(agent, a.made);
    cleanups.push(() => client.close());
    await until(
      "both agree",
      async () => (await client.getStatus()).converged && (await a.client.getStatus()).converged,
    );
    expect((await a.client.getPeer(guest.peer_id)).state).toBe("connected");
    expect((await client.getStatus()).totals.members).toBe(2);
  });

  it("is not relayed through the removed peer", async () => {
    const cluster = await startLoopbackCluster(2);
    cleanups.push(() => cluster.remove());
    const a = cluster.at(0);
    const b = cluster.at(1);
    await expect(a.client.viaPeer(b.made.peer_id).deletePeer(a.made.peer_id)).rejects.toMatchObject({
      status: 400,
      message: expect.stringContaining("DELETE /v1/peers/self"),
    });
    expect((await b.client.getPeer(a.made.peer_id)).state).toBe("connected");
    await b.client.deletePeer(a.made.peer_id);
    expect((await b.client.getPeer(a.made.peer_id)).state).toBe("revoked");
  });
});

describe("the status of a cluster", () => {
  it("contains reachability reports, other licenses and equivocations", async () => {
    const cluster = await startLoopbackCluster(3);
    try {
      const a = cluster.at(0);
      const b = cluster.at(1);
      const c = cluster.at(2);
      await until("everyone has told of the others", async () => {
        const { peers } = await a.client.getStatus();
        return peers.every(({ is_local, reached_by }) => is_local || reached_by === 2);
      });
      expect(await a.client.getStatus()).toMatchObject({
        equivocations: { count: 0, latest: [] },
        other_license_hashes: [],
      });
      await c.agent.agent.stop();
      await until("both others say that it is gone", async () => {
        const { peers } = await a.client.getStatus();
        const row = peers.find(({ peer_id }) => peer_id === c.made.peer_id);
        return row?.unreached_by?.length === 2;
      });
      await until("B has heard it too", async () => {
        const { peers } = await b.client.getStatus();
        const row = peers.find(({ peer_id }) => peer_id === c.made.peer_id);
        return row?.reached_by === 0 && String(row.unreached_by) === String([a.made.peer_id, b.made.peer_id].sort());
      });
    } finally {
      await cluster.remove();
    }
  });
});
