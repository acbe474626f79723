import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Bootstrapped, type Client, createClient } from "@arctic/client";
import { bootstrapped, clientOf, startTestAgent, type TestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { type Clock, systemClock } from "../../src/base/host/clock.ts";
import { loneAgent } from "../helpers/lone-agent.ts";

const HOUR_MS = 3_600_000;

describe.each([
  ["ahead", HOUR_MS],
  ["behind", -HOUR_MS],
])("a host whose clock is an hour %s", (_, skewMs) => {
  let authority: Authority;
  let agents: TestAgent[] = [];
  let made: Bootstrapped[] = [];
  let offsetMs = 0;
  let clients: Client[] = [];
  const clock: Clock = { ...systemClock, now: () => systemClock.now() + offsetMs };

  beforeAll(async () => {
    authority = createAuthority();
    const license = authority.issue();
    agents = [
      await startTestAgent(authority.rootsPath),
      await startTestAgent(authority.rootsPath),
      await startTestAgent(authority.rootsPath, {}, { clock }),
    ];
    made = [];
    for (const [at, agent] of agents.entries()) made.push(await bootstrapped(agent, license, `agent-${at}`));
    const [first] = made;
    if (first === undefined) throw new Error("nothing was bootstrapped");
    clients = agents.map((agent) => clientOf(agent, first));
    for (const agent of agents.slice(1)) await clients[0]?.addPeer({ address: agent.address() });
    await until("all are linked", async () => {
      const links = await Promise.all(
        clients.map(async (client) => (await client.allPeers()).filter(isConnected).length),
      );
      return links.every((count) => count === 3);
    });
    offsetMs = skewMs;
  });
  afterAll(async () => {
    for (const client of clients) client.close();
    for (const agent of agents) await agent.remove();
    authority.remove();
  });

  const isConnected = ({ state }: { state: string }) => state === "connected";
  const clockCheck = async (at: number) =>
    (await clients[at]?.getReady())?.checks.find(({ name }) => name === "clock") ?? { status: "?", reason: "" };

  it("is reported by the host and by the others, and the links stay", async () => {
    // The first estimate may come from a round trip during which the clock jumped.
    await until("the host itself says so", async () =>
      /this host's clock differs from most neighbours .*60 min.*set it/.test((await clockCheck(2)).reason ?? ""),
    );
    await until("the others say so", async () =>
      /the clocks of these peers differ from ours: \S+ by [+-]60 min/.test((await clockCheck(0)).reason ?? ""),
    );
    const skewed = (await clients[0]?.allPeers())?.find(({ id }) => id === made[2]?.peer_id);
    expect((await clockCheck(0)).reason).toContain(`${skewed?.name} by`);
    // Wait for six heartbeats, which is longer than any link may stay silent.
    await new Promise((resolve) => setTimeout(resolve, 6_000));
    for (const agent of agents)
      expect(agent.logLines.filter((line) => line.includes("gossip.peer_unlinked"))).toEqual([]);
  });

  it("is no longer reported once the clock is right, and earlier writes reach all peers", async () => {
    const [, , skewed] = agents;
    const own = made[2]?.peer_id;
    if (skewed === undefined || own === undefined) throw new Error("there are three agents");
    // HTTP's Date header uses the process's clock, so a signed request cannot adjust to this agent's clock.
    const token = readFileSync(join(skewed.config.stateDir, "recovery.token"), "utf8").trim();
    const owner = createClient({
      endpoints: [`https://${skewed.address()}`],
      trust: { type: "fingerprints", sha256: [skewed.agent.status().tlsFingerprint ?? ""] },
      auth: { type: "recovery", token },
    });
    await owner.updatePeer(own, { description: "written meanwhile" });
    owner.close();
    offsetMs = 0;
    await until("nobody complains", async () => {
      const checks = await Promise.all([clockCheck(0), clockCheck(2)]);
      return checks.every(({ status }) => status === "ok");
    });
    await until(
      "the others have it",
      async () => (await clients[0]?.getPeer(own))?.description === "written meanwhile",
    );
  });
});

describe("a clock that has fallen back behind a client's decisions", () => {
  const lone = loneAgent();

  it("does not void them when that client is revoked, or when the shared secret is replaced", async () => {
    const { agent, authority } = lone;
    const made = await bootstrapped(agent, authority.issue(), "lone");
    const founder = clientOf(agent, made);
    const { now } = Date;
    const ahead = vi.spyOn(Date, "now").mockImplementation(() => now() + 3 * HOUR_MS);
    const middle = await founder.createCredential({ scopes: ["admin"] });
    const admin = clientOf(agent, middle);
    const last = await admin.createCredential({ scopes: ["admin"] }).finally(() => ahead.mockRestore());
    await founder.deleteCredential(middle.client_id, { keep_created: "true" });
    const renewed = clientOf(agent, await founder.rotateClusterCredentials({ now: true }));
    const left = (await renewed.allCredentials()).map(({ client_id }) => client_id);
    expect(left.sort()).toEqual([made.client_id, last.client_id].sort());
    await expect(founder.allCredentials()).rejects.toThrow(/replaced/);
    for (const client of [founder, admin, renewed]) client.close();
  });
});
