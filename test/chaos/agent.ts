import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { poll } from "@arctic/testkit/base/poll.ts";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { servicesAt } from "@arctic/testkit/cluster/operator.ts";
import type { ChaosOptions } from "./options.ts";
import { killAgent, type RunningCluster, startRunningCluster, waitForAgent } from "./running-cluster.ts";
import { watchFlows } from "./watched-flows.ts";

/** The CLI takes about 300 ms to send its request, and the agent takes less than a second to start. */
const LONGEST_MS = 900;
const SETTLED_MS = 30_000;

/**
 * Kills the agents of the entry and the exit at random moments while services are created and deleted, and while
 * agents start. A TCP flow and a stream of pings must continue. After each kill, every acknowledged change must still
 * be present, and both kernels must have exactly the existing services. Returns one line for each finding, with the
 * number of the kill.
 */
export async function killAgents({ kills, seed }: ChaosOptions, progress: (text: string) => void): Promise<string[]> {
  const random = createRandom(seed);
  const cluster = await startRunningCluster();
  const findings: string[] = [];
  const expected = new ExpectedServices();
  await withCleanup(cluster.world.destroy, async () => {
    const flows = await watchFlows(cluster);
    for (let kill = 1; kill <= kills; kill += 1) {
      const found = [...(await oneKill(cluster, expected, random)), ...flows.interruptions()];
      findings.push(...found.map((text) => `kill ${kill} of an agent: ${text}`));
      progress(`\r${kill} of ${kills} kills of agents, ${findings.length} findings `);
    }
    progress("\n");
    findings.push(...(await flows.end()));
    if (expected.acknowledged < kills / 10) findings.push(`only ${expected.acknowledged} changes were acknowledged`);
  });
  return findings;
}

/** The services that the kernel has counters for. The upper half of a packet's mark is the service's number. */
async function servicesInKernel(cluster: RunningCluster, host: "alpha" | "gamma"): Promise<ReadonlySet<string>> {
  const text = await cluster.world.behindVeth(host, "nft", "list", "set", "inet", "arctic", "counted");
  const numbers = new Set(
    [...text.matchAll(/original \. 0x([0-9a-f]{8})/g)].map(([, mark]) => Number(`0x${mark}`) >>> 16),
  );
  const file = join(cluster.world.folder, host, "numbers.json");
  const { services } = JSON.parse(await readFile(file, "utf8")) as { services: { taken: Record<string, number> } };
  const idByNumber = new Map(Object.entries(services.taken).map(([id, number]) => [number, id]));
  return new Set([...numbers].map((number) => idByNumber.get(number) ?? `number ${number}`));
}

/** The requested services by name, each with its last known state. */
class ExpectedServices {
  readonly #stateByName = new Map<string, "there" | "gone" | "unknown">();
  acknowledged = 0;
  #next = 0;

  get there(): readonly string[] {
    return [...this.#stateByName].filter(([, state]) => state === "there").map(([name]) => name);
  }

  /** Addresses repeat after 100 services. Far fewer exist at a time. */
  newService(): { name: string; address: string } {
    this.#next += 1;
    return { name: `chaos-${this.#next}`, address: `10.71.2.${100 + (this.#next % 100)}/24` };
  }

  answered(name: string, wanted: "there" | "gone", isAcknowledged: boolean): void {
    if (isAcknowledged) this.acknowledged += 1;
    this.#stateByName.set(name, isAcknowledged ? wanted : "unknown");
  }

  /**
   * Returns each service whose state differs from its acknowledged state. If a request was not answered,
   * either state is accepted.
   */
  check(names: ReadonlySet<string>): string[] {
    return [...this.#stateByName].flatMap(([name, state]) => {
      const found = names.has(name) ? "there" : "gone";
      this.#stateByName.set(name, found);
      return state === "unknown" || state === found ? [] : [`${name} is ${found}, but was acknowledged as ${state}`];
    });
  }
}

async function oneKill(cluster: RunningCluster, expected: ExpectedServices, random: Random): Promise<string[]> {
  const host = random.pick(["alpha", "gamma"] as const) ?? "alpha";
  const changed = change(cluster, expected, random);
  await sleep(random.between(0, LONGEST_MS));
  await killAgent(cluster, host);
  if (random.next() < 0.3) {
    cluster.programs.launch(host, "arctic-agent");
    await sleep(random.between(0, LONGEST_MS));
    await killAgent(cluster, host);
  }
  cluster.programs.launch(host, "arctic-agent");
  await Promise.all([waitForAgent(cluster, host), changed]);
  return settled(cluster, expected);
}

/** Creates a service with its own interface, or deletes one. */
async function change(cluster: RunningCluster, expected: ExpectedServices, random: Random): Promise<void> {
  const old = expected.there.length > 3 || random.next() < 0.4 ? random.pick(expected.there) : undefined;
  if (old !== undefined) {
    const { code } = await cluster.arctic.finish("services", "delete", old, "--yes");
    expected.answered(old, "gone", code === 0);
    return;
  }
  const { name, address } = expected.newService();
  const ends = ["--source-peer", "alpha", "--target-peer", "gamma"];
  const own = ["--requires-interface", "--desired-ipv4", address];
  const { code } = await cluster.arctic.finish("services", "create", "--name", name, ...ends, ...own);
  expected.answered(name, "there", code === 0);
}

/** Waits until the kernels of both hosts have exactly the existing services. */
async function settled(cluster: RunningCluster, expected: ExpectedServices): Promise<string[]> {
  const findings: string[] = [];
  for (const host of ["alpha", "gamma"] as const) {
    try {
      // Relayed requests may not yet reach an agent that has just started.
      await poll(SETTLED_MS, () => differenceAt(cluster, host).catch(messageOf));
    } catch (error) {
      findings.push(`${host}: ${messageOf(error)}`);
    }
  }
  const names = (await servicesAt(cluster.arctic, "alpha")).map(({ name }) => name);
  return [...findings, ...expected.check(new Set(names))];
}

async function differenceAt(cluster: RunningCluster, host: "alpha" | "gamma"): Promise<string | undefined> {
  const services = await servicesAt(cluster.arctic, host);
  const held = await servicesInKernel(cluster, host);
  const lacking = services.filter(({ id, state }) => !held.has(id) || state !== "active");
  // The ids that the agent derives for networks begin with 7.
  const surplus = [...held].filter((id) => !id.startsWith("svc_7") && !services.some((service) => service.id === id));
  if (lacking.length === 0 && surplus.length === 0) return undefined;
  const problems = lacking.map(({ name, state, reason }) => `${name} is ${state}${reason ? `: ${reason}` : ""}`);
  return [...problems, ...surplus.map((id) => `the kernel still has the deleted service ${id}`)].join("; ");
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
