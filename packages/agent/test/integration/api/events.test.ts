import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Client, ClusterEvent } from "@arctic/client";
import { bootstrapped, clientOf, startTestAgent, type TestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Clock, systemClock } from "../../../src/base/host/clock.ts";

/** The system clock, except that 15 s intervals fire every 200 ms. */
const hastyClock: Clock = {
  ...systemClock,
  every: (intervalMs, callback) => systemClock.every(intervalMs === 15_000 ? 200 : intervalMs, callback),
};

/** Collects a client's events until the listener is stopped. */
function listen(client: Client) {
  const events: ClusterEvent[] = [];
  const abort = new AbortController();
  const ended = (async () => {
    for await (const event of client.events({ signal: abort.signal })) events.push(event);
  })();
  ended.catch(() => undefined);
  return {
    events,
    ended,
    stop: () => abort.abort(),
    /** Resolves with the first matching event as soon as it arrives. */
    heard: (expected: object) =>
      until(`the event ${JSON.stringify(expected)} among ${events.map(({ type }) => type)}`, () =>
        events.find((event) => {
          try {
            expect(event).toMatchObject(expected);
            return true;
          } catch {
            return false;
          }
        }),
      ),
  };
}

describe("the events of a cluster of two", () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await startLoopbackCluster(2);
  });
  afterAll(async () => {
    await cluster?.remove();
  });

  it("report a signed change of another peer, and the state of its service", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const listener = listen(b.client);
    await listener.heard({ type: "opened", peer_id: b.made.peer_id, cluster_id: a.made.cluster_id, replays: false });
    const made = await a.client.createService({ name: "seen", target_peer_id: b.made.peer_id });
    const heard = await listener.heard({ type: "record", record: { kind: "service", id: made.id } });
    expect(heard).toMatchObject({ record: { owner: a.made.peer_id, body: { name: "seen" } } });
    expect(heard.type === "record" && heard.record.signature).toMatch(/^[A-Za-z0-9_-]{86}$/);
    await listener.heard({ type: "service_state", service_id: made.id, local_role: "exit", state: "inactive" });
    await a.client.deleteService(made.id);
    await listener.heard({ type: "record", record: { kind: "service", id: made.id, deleted: true } });
    listener.stop();
    await listener.ended;
  });

  it("report that a peer is gone and that it is back", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const listener = listen(a.client);
    await listener.heard({ type: "opened" });
    await b.agent.restart();
    const gone = await listener.heard({ type: "peer_state", peer_id: b.made.peer_id, name: "peer-1" });
    expect(gone).not.toMatchObject({ state: "connected" });
    await listener.heard({ type: "peer_state", peer_id: b.made.peer_id, state: "connected" });
    listener.stop();
    await cluster.settle();
  });

  it("report a new license", async () => {
    const listener = listen(cluster.at(1).client);
    await listener.heard({ type: "opened" });
    await cluster.at(0).client.putLicense(
      cluster.authority.issue({
        license_id: cluster.license.license_id,
        issued_at: new Date(Date.now() + 1_000).toISOString().replace(/\.\d+/, ""),
      }),
    );
    await listener.heard({ type: "license", license_id: cluster.license.license_id, state: "valid" });
    listener.stop();
  });

  it("hide services and clients from readers without the scope for them", async () => {
    const { client, agent, made } = cluster.at(0);
    const narrow = clientOf(agent, await client.createCredential({ scopes: ["peers.read"] }));
    const all = listen(client);
    const few = listen(narrow);
    await Promise.all([all.heard({ type: "opened" }), few.heard({ type: "opened" })]);
    const service = await client.createService({ name: "hidden", target_peer_id: cluster.at(1).made.peer_id });
    await client.rotateClusterCredentials();
    await client.updatePeer(made.peer_id, { description: "changed" });
    await all.heard({ type: "record", record: { kind: "rotation" } });
    await few.heard({ type: "record", record: { kind: "peer", body: { description: "changed" } } });
    expect(few.events.filter((event) => event.type === "record").map(({ record }) => record.kind)).toEqual(["peer"]);
    expect(few.events.some(({ type }) => type === "service_state")).toBe(false);
    await client.deleteService(service.id);
    for (const one of [all, few]) one.stop();
    narrow.close();
  });

  it("end at once when the listener's client is revoked on another peer", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const doomed = await a.client.createCredential({ scopes: ["peers.read"] });
    await cluster.settle();
    const client = clientOf(b.agent, doomed);
    const listener = listen(client);
    await listener.heard({ type: "opened" });
    await a.client.deleteCredential(doomed.client_id);
    await listener.heard({ type: "closed", code: "UNAUTHORIZED" });
    await listener.ended;
    client.close();
  });

  it("are not relayed, and need the scope peers.read", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const relayed = a.client.viaPeer(b.made.peer_id).events();
    await expect(relayed.next()).rejects.toMatchObject({
      status: 400,
      message: expect.stringContaining("X-Arctic-Peer"),
    });
    const other = clientOf(a.agent, await a.client.createCredential({ scopes: ["services.read"] }));
    await expect(other.events().next()).rejects.toMatchObject({ status: 403 });
    other.close();
  });

  it("have at most 32 open streams", async () => {
    const { client } = cluster.at(0);
    const listeners = Array.from({ length: 32 }, () => listen(client));
    for (const listener of listeners) await listener.heard({ type: "opened" });
    await expect(client.events().next()).rejects.toMatchObject({ status: 429 });
    for (const listener of listeners) listener.stop();
    await until("room again", async () => {
      const stream = client.events();
      const isOpen = await stream.next().then(
        () => true,
        () => false,
      );
      await stream.return();
      return isOpen;
    });
  });
});

describe("an event stream on the wire", () => {
  let agent: TestAgent;
  let client: Client;
  let token: string;
  const authority = createAuthority();
  beforeAll(async () => {
    agent = await startTestAgent(authority.rootsPath, {}, { clock: hastyClock });
    client = clientOf(agent, await bootstrapped(agent, authority.issue(), "wire"));
    token = (await client.getToken()).access_token;
  });
  afterAll(async () => {
    client?.close();
    await agent?.remove();
    authority.remove();
  });

  it("gives curl named events, heartbeats as comments, no replay, and an end when the agent stops", async () => {
    const args = ["-sN", "--max-time", "20", "-D", "-", "-H", "@-", `http://${agent.address()}/v1/events`];
    const running = promisify(execFile)("curl", args);
    running.child.stdin?.end(`Authorization: Bearer ${token}\nLast-Event-ID: 1\n`);
    let text = "";
    running.child.stdout?.on("data", (chunk: string) => {
      text += chunk;
    });
    await until("two heartbeats", () => text.split(": heartbeat\n\n").length > 2);
    expect(text).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
    expect(text).toMatch(/\r\ncontent-type: text\/event-stream\r\n/i);
    const [, body = ""] = text.split("\r\n\r\n");
    expect(body.startsWith('event: opened\ndata: {"type":"opened",')).toBe(true);
    expect(body).toContain('"replays":false');
    expect(body).not.toMatch(/^id:/m);
    await agent.agent.stop();
    const { stdout } = await running;
    expect(stdout).toMatch(/event: closed\ndata: .*"STOPPED"/);
  });
});
