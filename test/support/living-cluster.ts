import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Arctic, type HostSpec, startAgent, waitUntilAlive } from "../../examples/quickstart/cluster.ts";
import { startTicksOf } from "../../examples/quickstart/host/remove.ts";
import { addresses, type World } from "../../examples/quickstart/host/world.ts";
import { closeRun, logPath, openRun, type Run } from "../../examples/quickstart/run.ts";
import { poll } from "../../examples/quickstart/state.ts";
import { tellStory } from "../../examples/quickstart/story.ts";
import { Screen } from "../../examples/quickstart/view/screen.ts";

export type HostName = "alpha" | "beta" | "gamma";

/**
 * The quickstart's cluster with active services: three agents and three data planes from the built packages, in network
 * namespaces.
 */
export interface LivingCluster {
  readonly run: Run;
  readonly arctic: Arctic;
  readonly world: World;
  /** Kills the host's agent with signal 9 and waits until it is gone. */
  killAgent(host: HostName): Promise<void>;
  /** Starts the agent again; does not wait for it. */
  startAgent(host: HostName): void;
  /** Waits until the host's agent answers GET /livez. */
  agentAnswers(host: HostName): Promise<void>;
  /** Waits until the data plane has applied the plan of the host's agent, which ends the agent's start. */
  agentApplied(host: HostName): Promise<void>;
  close(): Promise<void>;
}

/**
 * Runs the quickstart in `directory` and leaves its cluster up. @throws Error if a check fails, after everything is
 * removed.
 */
export async function openLivingCluster(directory: string): Promise<LivingCluster> {
  const run = await openRun(directory, new Screen(process.stderr), new AbortController().signal);
  try {
    const { checks, arctic } = await tellStory(run, { quick: true });
    const failed = checks.all.filter(({ ok }) => !ok).map(({ name, detail }) => `${name}: ${detail}`);
    if (arctic === undefined || failed.length > 0)
      throw new Error(`the quickstart's checks failed: ${failed.join("; ")}`);
    return new Living(run, arctic);
  } catch (error) {
    await closeRun(run);
    throw error;
  }
}

class Living implements LivingCluster {
  readonly run: Run;
  readonly arctic: Arctic;
  readonly world: World;
  /** The length of each agent's log when that agent was last started. */
  readonly #logStartByHost = new Map<HostName, number>();

  constructor(run: Run, arctic: Arctic) {
    this.run = run;
    this.arctic = arctic;
    const places = ["backbone", "client", "alpha", "beta", "gamma", "server"] as const;
    const named = places.map((place) => [place, `arctic-${run.id}-${place}`]);
    this.world = { namespaceByPlace: Object.fromEntries(named) };
  }

  async killAgent(host: HostName): Promise<void> {
    const found = this.run.inventory.state.processes.findLast(({ name }) => name === `${host}-agent`);
    if (found === undefined || startTicksOf(found.pid) !== found.start_ticks)
      throw new Error(`the agent of ${host} is not running`);
    process.kill(found.pid, "SIGKILL");
    while (startTicksOf(found.pid) === found.start_ticks) await sleep(5);
  }

  startAgent(host: HostName): void {
    this.#logStartByHost.set(host, this.#log(host).length);
    startAgent(this.run, this.#spec(host));
  }

  async agentAnswers(host: HostName): Promise<void> {
    const agent = this.run.processes.findLast(({ name }) => name === `${host}-agent`);
    if (agent === undefined) throw new Error(`${host} never had an agent`);
    await waitUntilAlive(this.run, this.#spec(host), agent);
  }

  async agentApplied(host: HostName): Promise<void> {
    await poll(60_000, async () => {
      const said = this.#log(host).slice(this.#logStartByHost.get(host) ?? 0);
      return said.includes("dataplane.plan_applied") ? undefined : `the agent of ${host} has not applied its plan`;
    });
  }

  close(): Promise<void> {
    return closeRun(this.run);
  }

  #spec(host: HostName): HostSpec {
    return { name: host, namespace: this.world.namespaceByPlace[host], address: `${addresses[host]}:8080` };
  }

  #log(host: HostName): string {
    return readFileSync(logPath(this.run, `${host}-agent`), "utf8");
  }
}
