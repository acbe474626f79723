import { until } from "@arctic/testkit/agents/agents.ts";
import { type GatewayCluster, startGatewayCluster } from "@arctic/testkit/agents/gateway-cluster.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterEach, beforeEach, expect, expectTypeOf, it } from "vitest";
import {
  ApiError,
  type Client,
  createClient,
  type ErrorCode,
  type ResourceChange,
  type SyncState,
} from "../../src/index.ts";

let cluster: GatewayCluster;
const clients: Client[] = [];

beforeEach(async () => {
  cluster = await startGatewayCluster([reportWith([]), reportWith([])]);
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await cluster.remove();
});

/** A client that knows the endpoints of both agents. */
function clientAs({ client_id, client_secret }: { client_id: string; client_secret: string }): Client {
  const agents = cluster.members.map(({ agent }) => agent);
  const client = createClient({
    endpoints: agents.map((agent) => agent.address()),
    trust: { type: "fingerprints", sha256: agents.map(({ agent }) => agent.status().tlsFingerprint ?? "") },
    auth: { type: "credentials", clientId: client_id, clientSecret: client_secret },
  });
  clients.push(client);
  return client;
}

async function take(changes: AsyncIterator<ResourceChange | SyncState>, count: number): Promise<string[]> {
  const lines: string[] = [];
  while (lines.length < count) {
    const { done, value: change } = await changes.next();
    if (done) break;
    lines.push("action" in change ? `${change.type} ${change.value.name} ${change.action}` : change.type);
  }
  return lines;
}

it("yields the present state, and then the changes that are made at another agent", async () => {
  const { client: other, made } = cluster.at(1);
  const peer_ids = [made.peer_id];
  const changes = clientAs(cluster.at(0).made).changes();
  expect((await take(changes, 3)).sort()).toEqual(["peer peer-0 added", "peer peer-1 added", "synced"]);

  await other.putNetwork("north", { cidr: "10.1.0.0/24", peer_ids });
  expect(await take(changes, 1)).toEqual(["network north added"]);
  await other.putNetwork("north", { name: "nord", cidr: "10.1.0.0/24", peer_ids });
  expect((await changes.next()).value).toMatchObject({
    action: "changed",
    value: { name: "nord" },
    previous: { name: "north" },
  });
  await other.putRule("ssh", { from: ["all"], to: ["nord"], ports: ["tcp/22"] });
  expect(await take(changes, 1)).toEqual(["rule ssh added"]);
  await other.updatePeer(made.peer_id, { name: "lyon" });
  expect(await take(changes, 1)).toEqual(["peer lyon changed"]);
});

it("yields the changes of devices", async () => {
  const { client, agent, made } = cluster.at(0);
  cluster.dataplane(0).devicePort = 51_830;
  await agent.restart();
  const changes = clientAs(made).changes({ types: ["device"] });
  expect(await take(changes, 1)).toEqual(["synced"]);
  const laptop = { peer_id: made.peer_id, public_key: Buffer.alloc(32, 9).toString("base64url") };
  await until("the gateway serves devices", () => client.putDevice("laptop", laptop).catch(() => undefined));
  expect(await take(changes, 1)).toEqual(["device laptop added"]);
  await client.putDevice("laptop", { ...laptop, groups: ["staff"] });
  expect(await take(changes, 1)).toEqual(["device laptop changed"]);
  await client.deleteDevice("laptop");
  expect(await take(changes, 1)).toEqual(["device laptop removed"]);
});

it("goes on at another agent if its own stops, and misses nothing", async () => {
  const { client: other, made } = cluster.at(1);
  const changes = clientAs(cluster.at(0).made).changes({ types: ["network"] });
  expect(await take(changes, 1)).toEqual(["synced"]);
  await cluster.at(0).agent.agent.stop();
  await other.putNetwork("north", { cidr: "10.1.0.0/24", peer_ids: [made.peer_id] });
  expect(await take(changes, 1)).toEqual(["network north added"]);

  await cluster.at(1).agent.agent.stop();
  expect(await take(changes, 1)).toEqual(["disconnected"]);
});

it("ends with its signal, and throws once its caller is revoked", async () => {
  const { client } = cluster.at(0);
  const credential = await client.createCredential({ scopes: ["peers.read", "access.read"] });
  const stop = new AbortController();
  const stopped = clientAs(credential).changes({ types: ["rule"], signal: stop.signal });
  const revoked = clientAs(credential).changes({ types: ["rule"] });
  expect([await take(stopped, 1), await take(revoked, 1)]).toEqual([["synced"], ["synced"]]);

  const waiting = stopped.next();
  stop.abort();
  expect((await waiting).done).toBe(true);

  await client.deleteCredential(credential.client_id);
  const error = await revoked.next().catch((thrown: unknown) => thrown);
  if (!(error instanceof ApiError)) throw new Error("the stream went on");
  expect(error.code).toBe("UNAUTHORIZED");
  expectTypeOf(error.code).toEqualTypeOf<ErrorCode>();
  expectTypeOf<"NO_SUCH_CODE">().not.toExtend<ErrorCode>();
});

it("works with an id and a secret that were read from files", async () => {
  const { client_id, client_secret } = cluster.at(0).made;
  const client = clientAs({ client_id: `${client_id}\r\n`, client_secret: `${client_secret}\n` });
  expect(await client.allNetworks()).toEqual([]);
  await client.getToken();
});

it("writes back what it has read, and still refuses a misspelt field", async () => {
  cluster.dataplane(0).devicePort = 51_830;
  await cluster.at(0).agent.restart();
  const { client, made } = cluster.at(0);
  const { peer_id } = made;
  const description = "changed";
  const network = await client.putNetwork("office", { cidr: "10.1.0.0/24", peer_ids: [peer_id] });
  const laptop = { peer_id, public_key: Buffer.alloc(32, 4).toString("base64url") };
  await until("the gateway serves devices", () => client.putDevice("laptop", laptop).catch(() => undefined));
  const device = await client.getDevice("laptop");
  const rule = await client.putRule("ssh", { from: ["laptop"], to: ["office"], ports: ["tcp/22"] });
  const written = [
    await client.ifMatch(network.etag).putNetwork(network.name, { ...network, description }),
    await client.ifMatch(device.etag).putDevice(device.name, { ...device, description }),
    await client.ifMatch(rule.etag).putRule(rule.name, { ...rule, description }),
  ];
  expect(written).toMatchObject([
    { description },
    { description, address: device.address },
    { description, ports: rule.ports },
  ]);
  expect(await client.putDeviceDefaults({ ...(await client.getDeviceDefaults()), mtu: 1300 })).toMatchObject({
    mtu: 1300,
  });

  for (const wrong of [{ port: ["tcp/80"] }, { name: "renamed" }])
    await expect(client.putRule(rule.name, { ...rule, ...wrong })).rejects.toBeInstanceOf(ApiError);
});
