import { type Client, createClient } from "@arctic/client";
import { type GatewayReport, networkPlanSchema } from "@arctic/dataplane";
import { type GatewayCluster, startGatewayCluster } from "@arctic/testkit/agents/gateway-cluster.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";

const HQ = 0;
const TWIN = 1;
const LYON = 2;
const IDLE = 3;
const ADDRESSES = [["10.1.0.1/24"], ["10.1.0.2/24"], ["10.2.0.1/24"], ["10.3.0.1/24"]];
let cluster: GatewayCluster;
let operator: Client;
const idOf = (index: number) => cluster.at(index).made.peer_id;
const accessAt = (index: number) => cluster.dataplane(index).plan?.access;
const report = (index: number, more: Partial<GatewayReport> = {}) => {
  cluster.dataplane(index).report = reportWith(ADDRESSES[index] ?? [], more);
};
/** Polls for the verdict of a peer that is neither the entry nor the exit of the connection. */
const verdict = (destination: string, port = "tcp/443", source = "10.2.0.7") =>
  expect.poll(async () => (await cluster.at(IDLE).client.checkAccess({ source, destination, port })).reason);
const problemOf = (name: string) =>
  expect.poll(
    async () => (await cluster.at(IDLE).client.allRules()).find((one) => one.name === name)?.problem ?? "none",
  );
const web = { from: ["lyon"], to: ["hq"], ports: ["tcp/443"] };
const hq = () => ({ cidr: "10.1.0.0/24", as: "10.201.0.0/24", peer_ids: [idOf(HQ), idOf(TWIN)] });

beforeAll(async () => {
  cluster = await startGatewayCluster(ADDRESSES.map((addresses) => reportWith(addresses)));
  operator = cluster.at(HQ).client;
  await operator.putNetwork("hq", hq());
  await operator.putNetwork("lyon", { cidr: "10.2.0.0/24", peer_ids: [idOf(LYON)] });
  await operator.putRule("web", web);
});
afterAll(() => cluster?.remove());

describe("gateways' reports", () => {
  it("give both ends a route to each twin's own address", async () => {
    const routes = (at: number, to: number) =>
      cluster.dataplane(at).plan?.services.find(({ peer_id }) => peer_id === idOf(to))?.routes;
    for (const [exit, priority] of [
      [HQ, 2],
      [TWIN, 1],
    ] as const) {
      const wanted = ["10.201.0.0/24", `10.201.0.${exit + 1}/32`].map((dest_cidr, at) => ({
        route_id: at + 1,
        priority,
        dest_cidr,
      }));
      await expect.poll(() => [routes(LYON, exit), routes(exit, LYON)]).toEqual([wanted, wanted]);
    }
    await expect.poll(() => accessAt(HQ)?.networks[0]?.twin_addresses).toEqual(["10.1.0.2"]);
    expect(accessAt(LYON)).toMatchObject({ unmapped: ["10.1.0.0/24"], networks: [{ cidr: "10.2.0.0/24" }] });
    expect(accessAt(HQ)?.unmapped).toBeUndefined();
    for (const at of [HQ, LYON]) networkPlanSchema.parse(cluster.dataplane(at).plan);
  });

  it("bring a gateway the probes of its twins only, cut to the size of a record", async () => {
    const reached = Array.from({ length: 2_000 }, (_, at) => `10.1.${at >> 8}.${at & 255}`);
    report(TWIN, { probed: { reached, missed: ["10.1.0.9"] } });
    await expect.poll(() => cluster.dataplane(HQ).twins).toMatchObject([{ missed: ["10.1.0.9"] }]);
    expect(cluster.dataplane(LYON).twins).toEqual([]);
    report(TWIN);
  });

  it("show a fault at every peer, and the rule has a problem once no gateway is left", async () => {
    const faults = [{ cidr: "10.1.0.0/24", code: "no_route" as const, reason: "ip route add 10.1.0.0/24" }];
    report(HQ, { faults });
    await expect
      .poll(async () => (await cluster.at(IDLE).client.allNetworks())[0])
      .toMatchObject({ refused_by: [idOf(HQ)], problem: expect.stringMatching(/peer-0 .*ip route add/) });
    await verdict("10.201.0.5").toBe("allowed by the rule web");
    await problemOf("web").toBe("none");
    report(TWIN, { faults });
    await verdict("10.201.0.5").toMatch(/^not allowed: at peer-0, ip route add/);
    await problemOf("web").toMatch(/no effect for hq.*ip route add/);
    for (const at of [HQ, TWIN]) report(at);
    await problemOf("web").toBe("none");
  });

  it("bring a fault's facts to every peer", async () => {
    const facts = { cause: "disabled", link: "lan0" };
    const reason = "lan0, the interface to its network, is down. On peer-0, to bring it up: ip link set lan0 up";
    const faultsOfHq = () => expect.poll(async () => (await cluster.at(IDLE).client.allNetworks())[0]?.faults);
    report(HQ, { faults: [{ cidr: "10.1.0.0/24", code: "link_down", facts, reason }] });
    await faultsOfHq().toMatchObject([
      { code: "network_degraded", facts: { cause: "link_down_disabled", link: "lan0" } },
    ]);
    report(HQ);
    await faultsOfHq().toEqual([]);
  });
});

describe("access check", () => {
  it("lets each gateway decide about its own address", async () => {
    await verdict("10.201.0.2").toMatch(/^not allowed: at peer-1, .*exit_allow_host/);
    report(TWIN, { exit_policy: { allowHost: [{ cidr: "10.1.0.0/24" }], allow: [], sources: [] } });
    await verdict("10.201.0.2").toBe("allowed by the rule web");
    await verdict("10.201.0.1").toMatch(/^not allowed: at peer-0, .*exit_allow_host/);
  });

  it("follows the rules, exit_allow and the mapping", async () => {
    await verdict("10.201.0.5", "tcp/22").toMatch(/^not allowed: at peer-2, no access rule/);
    await verdict("10.1.0.5").toMatch(/^not allowed: .*mapped address/);
    await verdict("10.201.0.5", "tcp/443", "10.9.0.1").toMatch(/^not allowed: 10.9.0.1 is in no network/);
    report(HQ, { exit_policy: { allowHost: [], allow: ["10.201.0.0/28"], sources: [] } });
    await verdict("10.201.0.50").toMatch(/^not allowed: .*exit_allow does not/);
    await verdict("10.201.0.5").toBe("allowed by the rule web");
  });

  it("keeps the exit's LANs out of the internet", async () => {
    report(HQ, { lans: ["198.51.100.0/24"] });
    await operator.putNetwork("internet", { cidr: "0.0.0.0/0", peer_ids: [idOf(HQ)] });
    await operator.putRule("out", { from: ["lyon"], to: ["internet"] });
    await verdict("203.0.113.9").toBe("allowed by the rule out");
    await verdict("198.51.100.9").toMatch(/^not allowed: .*exit's LAN/);
  });

  it("does not lend a hub's rights to the clients of a service", async () => {
    const routes = [{ priority: 0, dest_cidr: "10.201.0.0/24" }];
    await operator.putNetwork("nice", { cidr: "10.3.0.0/24", peer_ids: [idOf(IDLE)] });
    const ends = { source_peer_id: idOf(IDLE), target_peer_id: idOf(LYON) };
    const { id } = await operator.createService({ ...ends, routes, follows_rules: false });
    await verdict("10.201.0.5", "tcp/443", "10.3.0.7").toMatch(/^not allowed: at peer-2, no access rule/);
    await operator.deleteService(id);
  });

  it("refuses a target with the addresses of the client's own site, and the rule says so", async () => {
    await operator.putNetwork("nice", { cidr: "10.1.0.0/24", peer_ids: [idOf(IDLE)] });
    expect((await operator.putRule("same", { from: ["hq"], to: ["nice"] })).problem).toMatch(/update nice --as/);
    await verdict("10.1.0.5", "icmp", "10.201.0.7").toMatch(/^not allowed: .*update nice --as/);
    await operator.deleteRule("same");
    await operator.deleteNetwork("nice");
  });
});

describe("a rule without the proxy", () => {
  const unproxiedAt = (index: number) =>
    expect.poll(() => accessAt(index)?.matches.flatMap(({ proxy, ports }) => (proxy === false ? ports : [])));
  const direct = { ...web, ports: ["tcp/23"] };

  it.each(["signs itself", "has a token"])("is set and undone by a client that %s", async (kind) => {
    const { agent } = cluster.at(HQ);
    const trust = { type: "fingerprints", sha256: [agent.agent.status().tlsFingerprint ?? ""] } as const;
    const auth = { type: "token", token: (await operator.getToken()).access_token } as const;
    const withToken = createClient({ endpoints: [agent.address()], trust, auth });
    const client = kind === "has a token" ? withToken : operator;
    const made = await client.ifNew().putRule("direct", { ...direct, proxy: false });
    expect(made.proxy).toBe(false);
    for (const at of [HQ, LYON]) await unproxiedAt(at).toEqual(["tcp/23"]);
    expect((await client.ifMatch(made.etag).putRule("direct", direct)).proxy).toBeUndefined();
    await unproxiedAt(LYON).toEqual([]);
    const { changes } = await operator.getHistory({ limit: 2 });
    expect(changes.map(({ summary }) => summary)).toEqual([
      "changed rule direct: proxy: false → true",
      "created rule direct: from: lyon, to: hq, ports: tcp/23, proxy: false",
    ]);
    await client.deleteRule("direct");
    withToken.close();
  });
});

it("the report and the metrics show the line's own loss, and the cost of its repair", async () => {
  const { client } = cluster.at(HQ);
  const link = async () => (await client.getReport()).links.find(({ peer_id }) => peer_id === idOf(LYON));
  let readings = 0;
  const repair = {
    peer_id: idOf(LYON),
    is_repairing: true,
    copy_bytes: 9_000,
    copy_bps: 64_000,
    get packets() {
      readings += 1;
      return { delivered: 98 * readings, lost: 2 * readings };
    },
  };
  cluster.dataplane(HQ).repairs = [repair];
  await expect.poll(link).toMatchObject({ loss: 0.02, repair_bps: 64_000 });
  const metrics = await client.getMetrics();
  expect(metrics).toContain(`arctic_peer_loss_ratio{peer_id="${idOf(LYON)}"} 0.02`);
  expect(metrics).toContain(`arctic_peer_repair_bytes_total{peer_id="${idOf(LYON)}"} 9000`);
  cluster.dataplane(HQ).repairs = [{ ...repair, is_repairing: false }];
  await expect.poll(link).not.toHaveProperty("repair_bps");
});

it("nothing is allowed through a revoked gateway", async () => {
  await operator.deletePeer(idOf(LYON));
  await verdict("10.201.0.5").toMatch(/^not allowed: .*no longer a member/);
  await problemOf("web").toMatch(/no effect for lyon.*no longer a member/);
});
