import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";

/** How to start the example. */
export interface Launch {
  /** The runtime with its flags, and the path of the program. */
  readonly command: readonly string[];
  /** Where the stores go. */
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

const WAIT_MS = 90_000;

/** One process of the example. */
class Registry {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: string[] = [];

  constructor(
    { command: [program = "", ...args], cwd, env }: Launch,
    own: readonly string[],
    settings: NodeJS.ProcessEnv,
  ) {
    this.#child = spawn(program, [...args, ...own], { cwd, env: { ...env, ...settings } });
    for (const input of [this.#child.stdout, this.#child.stderr])
      createInterface({ input }).on("line", (line) => this.#lines.push(line));
  }

  /**
   * Waits until the latest line with this prefix continues with the expected text, and returns the rest of that line.
   */
  async shows(prefix: string, expected?: string): Promise<string> {
    const until = performance.now() + WAIT_MS;
    while (performance.now() < until && this.#child.exitCode === null) {
      const rest = this.#lines.findLast((line) => line.startsWith(prefix))?.slice(prefix.length);
      if (rest !== undefined && rest === (expected ?? rest)) return rest;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    throw new Error(`the registry did not print "${prefix}${expected ?? ""}":\n${this.#lines.join("\n")}`);
  }

  invite(): Promise<string> {
    this.#child.stdin.write("\n");
    return this.shows("INVITE=");
  }

  /** Sends SIGTERM, as an orchestrator does. Rejects unless the process then exits by itself, and successfully. */
  async terminate(): Promise<void> {
    this.#child.kill("SIGTERM");
    const [code] = await once(this.#child, "exit", { signal: AbortSignal.timeout(WAIT_MS) });
    if (code !== 0) throw new Error(`the registry exited with ${code}:\n${this.#lines.join("\n")}`);
  }

  async kill(): Promise<void> {
    if (this.#child.kill("SIGKILL")) await once(this.#child, "exit");
  }
}

/**
 * Joins three nodes one after another, then kills and restarts one of them. Rejects if a node does not
 * print what it should.
 */
export async function playRegistry(launch: Launch): Promise<void> {
  const started: Registry[] = [];
  const start = (name: string, invite = "") => {
    const registry = new Registry(launch, [name, "0"], { INVITE: invite });
    started.push(registry);
    return registry;
  };
  const allShow = async (registries: readonly Registry[], alive: string) => {
    for (const registry of registries) {
      await registry.shows("services: ", "db.example.com, mail.example.com, web.example.com");
      await registry.shows("alive: ", alive);
    }
  };
  try {
    const web = start("web");
    const mail = start("mail", await web.invite());
    const db = start("db", await mail.invite());
    await allShow([web, mail, db], "web, mail, db");
    await mail.kill();
    await allShow([web, db], "web, db");
    await allShow([web, start("mail"), db], "web, mail, db");
  } finally {
    await Promise.all(started.map((registry) => registry.kill()));
  }
}

/** Longer than the whole scenario, so that only leaving can remove such a replica. */
const NEVER_FORGOTTEN_MS = 3_600_000;
const SOON_FORGOTTEN_MS = 10_000;

/**
 * Starts two replicas at once, and replaces each of them with a new replica. Then starts a third replica, and kills it.
 * Rejects if a replica does not print what it should.
 */
export async function playRollingDeploy(launch: Launch, secret: string): Promise<void> {
  const started: Registry[] = [];
  const runningByName = new Map<string, { readonly registry: Registry; readonly port: number }>();
  const start = async (names: readonly string[], forgetAfterMs = NEVER_FORGOTTEN_MS) => {
    const ports = await Promise.all(names.map(freePort));
    const seeds = [...[...runningByName.values()].map(({ port }) => port), ...ports].map((port) => `127.0.0.1:${port}`);
    const settings = { FLEET_SECRET: secret, SEEDS: seeds.join(), FORGET_AFTER_MS: `${forgetAfterMs}` };
    for (const [at, name] of names.entries()) {
      const port = ports[at] ?? 0;
      const registry = new Registry(launch, [name, `${port}`], settings);
      started.push(registry);
      runningByName.set(name, { registry, port });
    }
    await allAgree();
  };
  const end = async (name: string, how: "terminate" | "kill") => {
    await runningByName.get(name)?.registry[how]();
    runningByName.delete(name);
    await allAgree();
  };
  const allAgree = async () => {
    const names = [...runningByName.keys()].sort();
    for (const { registry } of runningByName.values()) {
      await registry.shows("services: ", names.map((name) => `${name}.example.com`).join(", "));
      await registry.shows("replicas: ", names.join(", "));
    }
  };
  try {
    await start(["old-1", "old-2"]);
    for (const number of [1, 2]) {
      await start([`new-${number}`]);
      await end(`old-${number}`, "terminate");
    }
    await start(["new-3"], SOON_FORGOTTEN_MS);
    await end("new-3", "kill");
  } finally {
    await Promise.all(started.map((registry) => registry.kill()));
  }
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}
