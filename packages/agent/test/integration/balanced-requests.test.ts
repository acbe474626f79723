import { createServer, type IncomingHttpHeaders, request } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, createClient } from "@arctic/client";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Clock, systemClock } from "../../src/base/host/clock.ts";

describe("requests that alternate between three agents", () => {
  let cluster: TestCluster;
  let client: Client;
  let turn = 0;
  /** While this is set, an agent's wait for a record does not time out, however busy the machine is. */
  let isPatient = false;
  const clock: Clock = {
    ...systemClock,
    after: (delayMs, callback) => systemClock.after(isPatient && delayMs === 2_000 ? 100_000 : delayMs, callback),
  };
  const exchanges: { sent: IncomingHttpHeaders; answered: IncomingHttpHeaders }[] = [];
  const balancer = createServer((incoming, outgoing) => {
    const { method, headers } = incoming;
    const url = `http://${cluster.at(turn++ % 3).agent.address()}${incoming.url}`;
    const forwarded = request(url, { method, headers, agent: false }, (answer) => {
      exchanges.push({ sent: headers, answered: answer.headers });
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 500, answer.headers));
    });
    incoming.pipe(forwarded.on("error", () => outgoing.destroy()));
  });

  beforeAll(async () => {
    cluster = await startLoopbackCluster(3, () => ({ clock }));
    await new Promise<void>((resolve) => balancer.listen(0, "127.0.0.1", resolve));
    const { client_id: clientId, client_secret: clientSecret } = cluster.at(0).made;
    const endpoints = [`http://127.0.0.1:${(balancer.address() as AddressInfo).port}`];
    client = createClient({ endpoints, auth: { type: "credentials", clientId, clientSecret } });
  });
  afterAll(async () => {
    client?.close();
    balancer.close();
    balancer.closeAllConnections();
    await cluster?.remove();
  });

  const readPeer = async (at: number, peerId: string, seen: string) => {
    const { access_token } = await cluster.at(at).client.getToken();
    const headers = { authorization: `Bearer ${access_token}`, "x-arctic-seen": seen };
    return (await fetch(`http://${cluster.at(at).agent.address()}/v1/peers/${peerId}`, { headers })).json();
  };

  it.each([0, 1, 2])("name the records of a write through agent %i in the next request", async (first) => {
    const { peer_id } = cluster.at(0).made;
    turn = first;
    await client.updatePeer(peer_id, { description: `through ${first}` });
    const stored = String(exchanges.at(-1)?.answered["x-arctic-seen"]).split(",");
    expect(stored).toContainEqual(expect.stringContaining(`peer|${peer_id}|${peer_id}|`));
    await client.getPeer(peer_id);
    expect(String(exchanges.at(-1)?.sent["x-arctic-seen"]).split(",")).toEqual(expect.arrayContaining(stored));
  });

  it("wait for a record that the caller has seen", async () => {
    const { peer_id } = cluster.at(0).made;
    turn = 0;
    await client.updatePeer(peer_id, { description: "before" });
    const marks = String(exchanges.at(-1)?.answered["x-arctic-seen"]).split(",");
    const mark = marks.findLast((one) => one.startsWith(`peer|${peer_id}|`)) ?? "";
    const nextVersion = mark.replace(/\d+$/, (version) => String(Number(version) + 1));
    isPatient = true;
    const reading = readPeer(1, peer_id, nextVersion);
    await sleep(300);
    await cluster.at(0).client.updatePeer(peer_id, { description: "after" });
    expect(await reading).toMatchObject({ description: "after" });
    isPatient = false;
  });

  it("are answered if that record never arrives, or if the header is malformed", async () => {
    const { peer_id } = cluster.at(0).made;
    for (const seen of [`service|${peer_id}|missing|1`, "|||,x"])
      expect(await readPeer(1, peer_id, seen)).toMatchObject({ id: peer_id });
  });

  it.each([0, 1, 2])("reach the peer that a request is about, starting at agent %i", async (first) => {
    turn = first;
    await client.getReport();
    expect(exchanges.at(-1)?.sent["x-arctic-peer"]).toBe(cluster.at(first).made.peer_id);
  });

  it("continue the history of the peer that returned its first page", async () => {
    const { changes: all } = await cluster.at(0).client.getHistory();
    turn = 0;
    let page = await client.getHistory({ limit: 1 });
    const paged = [...page.changes];
    while (page.next_cursor !== undefined) {
      page = await client.getHistory({ limit: 1, cursor: page.next_cursor });
      paged.push(...page.changes);
    }
    expect(all.length).toBeGreaterThan(3);
    expect(paged).toEqual(all);
  });

  it("revoke a peer that is itself behind the balancer", async () => {
    turn = 2;
    expect(await client.deletePeer(cluster.at(2).made.peer_id)).toMatchObject({ state: "revoked" });
  });
});
