import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Arctic, type HostSpec, startAgent, waitUntilAlive, within } from "../../examples/quickstart/cluster.ts";
import { startTicksOf } from "../../examples/quickstart/host/remove.ts";
import { addresses, type World } from "../../examples/quickstart/host/world.ts";
import { closeRun, logPath, openRun, type Run } from "../../examples/quickstart/run.ts";
import { poll } from "../../examples/quickstart/state.ts";
import { runWithTraffic } from "../../examples/quickstart/steps.ts";
import { Screen } from "../../examples/quickstart/view/screen.ts";

export type HostName = "alpha" | "beta" | "gamma";

/** A program that runs in the background. */
interface Background {
  /** Its standard output so far. */
  output(): string;
  isRunning(): boolean;
  /** Sends the signal, and resolves with the whole output when the program has ended. */
  end(signal: NodeJS.Signals): Promise<string>;
}

/**
 * Runs the quickstart in `directory` and leaves its cluster up.
 * @throws Error if a check fails. Everything is removed first.
 */
export async function startRunningCluster(directory: string): Promise<RunningCluster> {
  const run = await openRun(directory, new Screen(process.stderr), new AbortController().signal);
  try {
    const { checks, arctic, world } = await runWithTraffic(run, { quick: true });
    const failed = checks.all.filter(({ ok }) => !ok).map(({ name, detail }) => `${name}: ${detail}`);
    if (arctic === undefined || world === undefined || failed.length > 0)
      throw new Error(`the quickstart's checks failed: ${failed.join("; ")}`);
    return new RunningCluster(run, arctic, world);
  } catch (error) {
    await closeRun(run);
    throw error;
  }
}

/**
 * The quickstart's cluster with its networks, rule and service: three built agents and data planes, in
 * network namespaces.
 */
export class RunningCluster {
  readonly run: Run;
  readonly arctic: Arctic;
  readonly world: World;
  /** The length of each agent's log when that agent was last started. */
  readonly #logStartByHost = new Map<HostName, number>();

  constructor(run: Run, arctic: Arctic, world: World) {
    this.run = run;
    this.arctic = arctic;
    this.world = world;
  }

  /** Kills the host's agent with SIGKILL and waits until it is gone. */
  async killAgent(host: HostName): Promise<void> {
    const found = this.run.inventory.state.processes.findLast(({ name }) => name === `${host}-agent`);
    if (found === undefined || startTicksOf(found.pid) !== found.start_ticks)
      throw new Error(`the agent of ${host} is not running`);
    process.kill(found.pid, "SIGKILL");
    while (startTicksOf(found.pid) === found.start_ticks) await sleep(5);
  }

  /** Starts the agent again; does not wait for it. */
  startAgent(host: HostName): void {
    this.#logStartByHost.set(host, this.#log(host).length);
    startAgent(this.run, this.#spec(host));
  }

  /** Waits until the host's agent answers GET /livez. */
  async agentAnswers(host: HostName): Promise<void> {
    const agent = this.run.processes.findLast(({ name }) => name === `${host}-agent`);
    if (agent === undefined) throw new Error(`${host} never had an agent`);
    await waitUntilAlive(this.run, this.#spec(host), agent);
  }

  /** Waits until the data plane has applied the agent's plan, which is the last step of the agent's startup. */
  async agentApplied(host: HostName): Promise<void> {
    await poll(60_000, async () => {
      const logged = this.#log(host).slice(this.#logStartByHost.get(host) ?? 0);
      return logged.includes("dataplane.plan_applied") ? undefined : `the agent of ${host} has not applied its plan`;
    });
  }

  /** Starts a command in the client's namespace. */
  startInClient(argv: readonly string[]): Background {
    const [command = "", ...args] = within(this.world.namespaceByPlace.client, argv);
    const child = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
    let output = "";
    child.stdout.on("data", (part) => {
      output += String(part);
    });
    const ended = new Promise((resolve) => child.on("close", resolve));
    return {
      output: () => output,
      isRunning: () => child.exitCode === null && child.signalCode === null,
      end: async (signal) => {
        child.kill(signal);
        await ended;
        return output;
      },
    };
  }

  /**
   * Pings the server 50 times a second. Returns a function that stops the pings and counts the lost replies. Both
   * calls wait for 50 replies, and throw if the replies do not arrive.
   */
  async startPing(): Promise<() => Promise<number>> {
    const ping = this.startInClient(["ping", "-n", "-i", "0.02", addresses.server]);
    const answered = () => [...ping.output().matchAll(/bytes from \S+ icmp_seq=(\d+) /g)].map(([, seq]) => Number(seq));
    const moreAnswers = () => {
      const wanted = answered().length + 50;
      return poll(60_000, async () => (answered().length > wanted ? undefined : "the server answers no ping"));
    };
    await moreAnswers();
    return async () => {
      await moreAnswers();
      await ping.end("SIGINT");
      // Requests after the last reply may still be in flight, so only gaps count. Sequence numbers wrap at 16 bits.
      const sequence = answered().map((seq, index) => seq + Math.round((index - seq) / 65_536) * 65_536);
      return sequence.reduce((a, b) => Math.max(a, b)) - new Set(sequence).size;
    };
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
