import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ApiError, type Bootstrapped, type Client } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { prepareTicket } from "@arctic/client/portable";
import { type AgentProcess, loopbackEnvironment, startAgentProcess } from "@arctic/testkit/agents/agent-process.ts";
import { until } from "@arctic/testkit/agents/agents.ts";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { describeSystem } from "@arctic/testkit/base/system.ts";
import {
  reportWith,
  type ScriptedDataplane,
  startScriptedDataplane,
} from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { createSmallDisk, type SmallDisk } from "../helpers/small-disk.ts";

describeSystem("an agent whose disk is full", ["namespaces"], () => {
  let authority: Authority;
  let disk: SmallDisk;
  let dataplane: ScriptedDataplane;
  let otherState = "";
  let agent: AgentProcess;
  let other: AgentProcess;
  let made: Bootstrapped;
  let otherMade: Bootstrapped;
  let client: Client;
  let otherClient: Client;

  const startAgent = (port = 0) =>
    startAgentProcess({
      environment: {
        ...loopbackEnvironment(disk.path, authority.rootsPath, port),
        ARCTIC_DATAPLANE_SOCKET: join(otherState, "dataplane.sock"),
      },
      within: disk.within,
    });
  const auth = () => ({
    type: "credentials" as const,
    clientId: made.client_id,
    clientSecret: made.client_secret,
  });

  beforeAll(async () => {
    authority = createAuthority();
    disk = await createSmallDisk(16);
    otherState = mkdtempSync(join(tmpdir(), "arctic-disk-other-"));
    dataplane = startScriptedDataplane(join(otherState, "dataplane.sock"), reportWith([]));
    dataplane.devicePort = 51_830;
    agent = await startAgent();
    other = await startAgentProcess({ environment: loopbackEnvironment(otherState, authority.rootsPath) });
    const license = authority.issue();
    const at = (process: AgentProcess) => `127.0.0.1:${process.port}`;
    made = await agent.client().bootstrap({ license, name: "full", addresses: [at(agent)] });
    otherMade = await other
      .client()
      .bootstrap({ license, name: "other", addresses: [at(other)], accept_anybody: true });
    client = agent.client(auth());
    await client.addPeer({ address: at(other) });
    otherClient = other.client(auth());
  });
  afterAll(async () => {
    client?.close();
    otherClient?.close();
    await agent?.end("SIGKILL");
    await other?.end("SIGKILL");
    dataplane?.close();
    disk?.remove();
    authority?.remove();
    rmSync(otherState, { recursive: true, force: true });
  });

  const create = (at: Client, name: string) =>
    at.createService({
      name,
      source_peer_id: at === client ? made.peer_id : otherMade.peer_id,
      target_peer_id: at === client ? otherMade.peer_id : made.peer_id,
      transport_type: "tcp",
      requires_interface: false,
      fully_transparent: false,
      bandwidth_limit_mbps: 0,
    });
  const namesAt = async (at: Client) => (await at.listServices()).services.map(({ name }) => name).sort();
  /** Writes until the disk is full. Returns the acknowledged names. */
  const writeUntilRefused = async (prefix: string) => {
    const acknowledged: string[] = [];
    for (let count = 0; count < 90; count += 1) {
      const name = `${prefix}-${count}`;
      try {
        await create(client, name);
        acknowledged.push(name);
      } catch (error) {
        expect(error).toBeInstanceOf(ApiError);
        expect(error).toMatchObject({ status: 507, code: "STORAGE_FULL" });
        expect((error as ApiError).message).toMatch(
          /^nothing was changed, .*(there is no space|disk space cannot be reserved)/,
        );
        return acknowledged;
      }
    }
    throw new Error("the disk was never full");
  };
  const storageCheck = async () => (await client.getReady()).checks.find((check) => check.name === "storage")?.status;

  it("refuses writes with 507, keeps its links, and still receives records", async () => {
    await create(client, "before");
    disk.fill();
    const acknowledged = await writeUntilRefused("a");
    const expected = ["before", ...acknowledged].sort();
    expect(await namesAt(client)).toEqual(expected);
    await expect(client.rotateClusterCredentials({ now: true })).rejects.toMatchObject({ status: 507 });

    await create(otherClient, "heard");
    const everything = [...expected, "heard"].sort();
    await until("what others write arrives", async () => (await namesAt(client)).join() === everything.join());
    await until("the other has no more and no less", async () => {
      return (await namesAt(otherClient)).join() === everything.join();
    });
    expect(agent.child.exitCode).toBeNull();
    expect(agent.lines("gossip.peer_unlinked")).toEqual([]);
    expect(await client.getLive()).toMatchObject({ status: "ok" });
    expect(await storageCheck()).toBe("failing");
    expect(await client.getMetrics()).toMatch(/^arctic_storage_ok 0$/m);
  });

  it("recovers by itself, and then stores the records that it received meanwhile", async () => {
    disk.empty();
    await until("storage is well again", async () => (await storageCheck()) === "ok");
    await create(client, "after");
    const names = await namesAt(client);
    await agent.end("SIGKILL");
    await other.end("SIGKILL");
    agent = await startAgent(agent.port);
    client.close();
    client = agent.client(auth());
    await until("the peer runs", () => agent.lines("peer.started")[0]);
    // The agent's neighbour is down, so all the records come from the disk.
    expect(await namesAt(client)).toEqual(names);
    expect(names).toContain("heard");
    other = await startAgentProcess({ environment: loopbackEnvironment(otherState, authority.rootsPath, other.port) });
    otherClient.close();
    otherClient = other.client(auth());
    await until("they are linked again", () => agent.lines("gossip.peer_linked")[0]);
  });

  it("starts on a full disk, joins the cluster, and says why it refuses writes", async () => {
    const names = await namesAt(client);
    disk.fill();
    await agent.end("SIGKILL");
    disk.fill();
    agent = await startAgent(agent.port);
    client.close();
    client = agent.client(auth());
    await until("it is linked", () => agent.lines("gossip.peer_linked")[0]);
    const acknowledged = await writeUntilRefused("b");
    expect(await namesAt(client)).toEqual([...names, ...acknowledged].sort());
    expect(await storageCheck()).toBe("failing");
    disk.empty();
    await until("storage is well again", async () => (await storageCheck()) === "ok");
    await create(client, "in the end");
    await until("it is everywhere", async () => (await namesAt(otherClient)).includes("in the end"));
  });

  it("obeys revocations and deletions although its reserve is used up, and stores them once there is space", async () => {
    const heard = await client.createCredential({ scopes: ["admin"] });
    const told = await client.createCredential({ scopes: ["admin"] });
    const clientsAt = async (at: Client) => (await at.allCredentials()).map(({ client_id }) => client_id);
    await until("both know the clients", async () => (await clientsAt(otherClient)).length === 3);
    await client.putNetwork("hq", { cidr: "10.1.0.0/24", peer_ids: [made.peer_id] });
    await client.putDevice("laptop", { peer_id: made.peer_id, public_key: createDeviceKeys().public_key });
    await client.putRule("web", { from: ["laptop"], to: ["hq"] });
    const withdrawn = prepareTicket(Date.now()).body;
    for (const ticket of [withdrawn, prepareTicket(Date.now()).body]) await client.createTicket(ticket);
    const policyAt = async (at: Client) => [
      ...(await at.allDevices()),
      ...(await at.allRules()),
      ...(await at.allNetworks()),
    ];
    await until("both know the policy", async () => (await policyAt(otherClient)).length === 3);
    disk.fill();
    // SQLite overwrites its existing log before it needs new space.
    for (let count = 0; (await storageCheck()) === "ok"; count += 1)
      await otherClient.updatePeer(otherMade.peer_id, { description: `change ${count}` });
    disk.fill();
    await otherClient.deleteCredential(heard.client_id);
    await expect(client.deleteCredential(told.client_id)).rejects.toThrow(/the change is in effect/);
    const inEffect = { status: 507, details: { is_in_effect: true } };
    await expect(client.deleteDevice("laptop")).rejects.toMatchObject(inEffect);
    await expect(client.deleteRule("web")).rejects.toMatchObject(inEffect);
    await expect(client.deleteNetwork("hq")).rejects.toMatchObject(inEffect);
    await client.deleteTicket(withdrawn.peer_id);
    await until("the deletions have spread", async () => (await policyAt(otherClient)).length === 0);
    for (const at of [client, otherClient])
      await until("both have ended", async () => (await clientsAt(at)).length === 1);
    disk.empty();
    await until("storage is well again", async () => (await storageCheck()) === "ok");
    await agent.end("SIGKILL");
    await other.end("SIGKILL");
    agent = await startAgent(agent.port);
    client.close();
    client = agent.client(auth());
    expect(await clientsAt(client)).toEqual([made.client_id]);
    expect(await policyAt(client)).toEqual([]);
    expect(await client.allRevokedKeys()).toMatchObject([{ device: "laptop" }]);
    expect((await client.listTickets()).tickets.map(({ id }) => id)).not.toContain(withdrawn.peer_id);
  });
});
