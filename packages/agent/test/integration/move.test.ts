import { bootstrapped, clientOf, startTestAgent, type TestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { afterEach, describe, expect, it } from "vitest";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

describe("a member whose owner opens it to another cluster", () => {
  it("moves when the named key asks, and then obeys only the operators of that cluster", async () => {
    const cluster = await startLoopbackCluster(3);
    cleanups.push(() => cluster.remove());
    const a = cluster.at(0);
    const b = cluster.at(1);
    const moving = cluster.at(2);
    await a.client.createService({ name: "stays", target_peer_id: b.made.peer_id });
    await a.client.createService({ name: "between", target_peer_id: moving.made.peer_id });
    const start = async (name: string): Promise<[TestAgent, Awaited<ReturnType<typeof bootstrapped>>]> => {
      const agent = await startTestAgent(cluster.authority.rootsPath);
      cleanups.push(() => agent.remove());
      return [agent, await bootstrapped(agent, cluster.license, name)];
    };
    const [wrong, wrongMade] = await start("wrong");
    const [other, otherMade] = await start("other");
    const wrongClient = clientOf(wrong, wrongMade);
    const otherClient = clientOf(other, otherMade);
    cleanups.push(
      () => wrongClient.close(),
      () => otherClient.close(),
    );
    const address = moving.agent.address();
    await expect(otherClient.addPeer({ address })).rejects.toMatchObject({ code: "HANDSHAKE_FAILED" });
    await moving.client.reopen({ accept_key: otherMade.peer_public_key });
    await expect(wrongClient.addPeer({ address })).rejects.toMatchObject({ code: "HANDSHAKE_FAILED" });
    expect(await otherClient.addPeer({ address })).toMatchObject({ id: moving.made.peer_id, state: "connected" });

    await expect(moving.client.allPeers()).rejects.toMatchObject({ status: 401 });
    const owner = clientOf(moving.agent, otherMade);
    cleanups.push(() => owner.close());
    await until(
      "both agree",
      async () => (await owner.getStatus()).converged && (await otherClient.getStatus()).converged,
    );
    expect(await owner.getStatus()).toMatchObject({ cluster_id: otherMade.cluster_id, standing: "member" });
    expect((await otherClient.getStatus()).totals.members).toBe(2);
    await moving.agent.restart();
    expect(await owner.getStatus()).toMatchObject({ cluster_id: otherMade.cluster_id, standing: "member" });

    // The old cluster does not know that the peer has left until an operator deletes the peer.
    await a.client.deletePeer(moving.made.peer_id, "moved");
    await until("the others agree", async () => (await b.client.getStatus()).converged);
    expect((await b.client.allServices()).map(({ name }) => name).sort()).toEqual(["between", "stays"]);
    expect((await owner.getStatus()).standing).toBe("member");
    // The peer does not carry any records from the old cluster into the new cluster.
    for (const client of [owner, otherClient]) expect(await client.allServices()).toEqual([]);
    expect((await otherClient.allPeers()).map(({ id }) => id).sort()).toEqual(
      [otherMade.peer_id, moving.made.peer_id].sort(),
    );
  });
});
