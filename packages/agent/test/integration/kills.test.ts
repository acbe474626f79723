import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiError, type Client, ConnectionError } from "@arctic/client";
import type { PeerId } from "@arctic/core";
import {
  type AgentProcess,
  type LaunchedAgent,
  launchAgentProcess,
  loopbackEnvironment,
} from "@arctic/testkit/agents/agent-process.ts";
import { until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { afterAll, expect, it } from "vitest";

/** Log events that indicate a bug, regardless of the injected fault. */
const ALARMS = ["registry.equivocation", "identity.duplicate", "driver.input_failed", "api.failed", "storage.failed"];
/** HTTP statuses that guarantee that nothing has changed. */
const NOTHING_CHANGED = [400, 401, 403, 404, 409, 413, 422, 429, 503, 507];
const ABSENT = -1;

const authority = createAuthority();
const directory = mkdtempSync(join(tmpdir(), "arctic-kills-"));
const processes: LaunchedAgent[] = [];
/** The bandwidth limits that each service may have: the acknowledged limit, and the limit of any unanswered write. */
const allowedByName = new Map<string, number[]>();
/**
 * Services that were deleted through the neighbour. The neighbour acknowledges a deletion on its own, and the victim
 * learns of the deletion when the two peers reconnect.
 */
const endedAtNeighbour = new Set<string>();
const signatureByVersion = new Map<string, string>();
let acknowledged = 0;
let isLoaded = false;

afterAll(async () => {
  isLoaded = false;
  await Promise.all(processes.map((agent) => agent.end("SIGKILL")));
  authority.remove();
  rmSync(directory, { recursive: true, force: true });
});

it("an agent that is killed under load loses no acknowledged write and uses no version twice", async () => {
  const neighbour = await launch("neighbour").listening();
  let victim = await launch("victim").listening();
  const license = authority.issue({ max_services: 1000 });
  const bootstrap = (agent: AgentProcess, name: string) =>
    agent.client().bootstrap({ license, name, addresses: [`127.0.0.1:${agent.port}`], accept_anybody: true });
  const source = await bootstrap(victim, "victim");
  const target = await bootstrap(neighbour, "neighbour");
  const auth = { type: "credentials" as const, clientId: source.client_id, clientSecret: source.client_secret };
  let client = victim.client(auth);
  await client.addPeer({ address: `127.0.0.1:${neighbour.port}` });
  const neighbourClient = neighbour.client(auth);

  for (const round of ["plain", "frozen neighbour", "second kill while it starts", "kill during the initial sync"]) {
    isLoaded = true;
    // The neighbour relays its writes to the victim, which owns all services.
    const load = [client, client, client, client, neighbourClient].map(async (writer) => {
      while (isLoaded) await writeService(writer, source.peer_id, target.peer_id, writer === neighbourClient);
    });
    const before = acknowledged;
    if (round !== "kill during the initial sync") await until("writes succeed", () => acknowledged > before + 20);
    if (round === "frozen neighbour") neighbour.child.kill("SIGSTOP");
    await sleep(randomInt(10, 600));
    await victim.end("SIGKILL");
    neighbour.child.kill("SIGCONT");
    isLoaded = false;
    await Promise.all(load);
    client.close();
    expectNoVersionTwice();

    if (round === "second kill while it starts") {
      const starting = launch("victim", victim.port);
      await sleep(randomInt(50, 1200));
      await starting.end("SIGKILL");
      expectNoVersionTwice();
    }
    victim = await launch("victim", victim.port).listening();
    await until("the peer runs", () => victim.lines("peer.started")[0]);
    client = victim.client(auth);
    await expectAcknowledgedWrites(client, round);
    expectNoVersionTwice();
  }

  const hashesAt = async (agent: Client) => JSON.stringify((await agent.getStatus()).hashes);
  await until("both agents converge", async () => (await hashesAt(client)) === (await hashesAt(neighbourClient)));
  endedAtNeighbour.clear();
  await expectAcknowledgedWrites(client, "after they have met");
  await expectAcknowledgedWrites(neighbourClient, "at the neighbour");
  expectNoVersionTwice();
  expect(processes.flatMap((agent) => ALARMS.flatMap(agent.lines))).toEqual([]);
  client.close();
  neighbourClient.close();
});

function launch(name: string, port = 0): LaunchedAgent {
  const agent = launchAgentProcess({
    environment: loopbackEnvironment(join(directory, name), authority.rootsPath, port),
  });
  processes.push(agent);
  return agent;
}

/**
 * Creates a service, updates it twice, and may delete it. Stops after a failed write, because that write may still
 * take effect.
 */
async function writeService(
  client: Client,
  source_peer_id: PeerId,
  target_peer_id: PeerId,
  isNeighbour: boolean,
): Promise<void> {
  const name = `service-${allowedByName.size}`;
  const allowed = [ABSENT];
  allowedByName.set(name, allowed);
  const write = async <T>(limit: number, request: Promise<T>): Promise<T> => {
    allowed.push(limit);
    const answer = await request;
    allowed.shift();
    acknowledged += 1;
    return answer;
  };
  try {
    const { id } = await write(
      1,
      client.createService({ name, source_peer_id, target_peer_id, bandwidth_limit_mbps: 1 }),
    );
    for (const limit of [2, 3]) await write(limit, client.updateService(id, { bandwidth_limit_mbps: limit }));
    if (randomInt(4) === 0) return;
    if (isNeighbour) endedAtNeighbour.add(name);
    await write(ABSENT, client.deleteService(id));
  } catch (error) {
    if (hasChangedNothing(error)) allowed.pop();
    await sleep(5);
  }
}

function hasChangedNothing(error: unknown): boolean {
  if (error instanceof ApiError) return NOTHING_CHANGED.includes(error.status);
  if (error instanceof ConnectionError) return !error.wasSent;
  throw error;
}

/** Fails if a write was lost, or if a service reappears after deletion, exists twice or was never written. */
async function expectAcknowledgedWrites(client: Client, context: string): Promise<void> {
  const services = await client.allServices();
  const limitByName = new Map(services.map(({ name, bandwidth_limit_mbps }) => [name, bandwidth_limit_mbps]));
  expect(limitByName.size, context).toBe(services.length);
  for (const name of new Set([...allowedByName.keys(), ...limitByName.keys()])) {
    const allowed = [...(allowedByName.get(name) ?? []), ...(endedAtNeighbour.has(name) ? [3] : [])];
    expect(allowed, `${context}: ${name}`).toContain(limitByName.get(name) ?? ABSENT);
  }
}

/** Fails if a record on either disk has a version that was seen earlier with a different signature. */
function expectNoVersionTwice(): void {
  for (const agent of ["victim", "neighbour"]) {
    const database = new DatabaseSync(join(directory, agent, "arctic.sqlite"), { readOnly: true });
    const rows = database.prepare("SELECT key, version, document FROM record").all();
    database.close();
    for (const { key, version, document } of rows) {
      const name = `${key} version ${version}`;
      const { signature } = JSON.parse(String(document)) as { signature: string };
      expect(signature, name).toBe(signatureByVersion.get(name) ?? signature);
      signatureByVersion.set(name, signature);
    }
  }
}
