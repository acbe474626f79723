import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

/** How to start the example. */
export interface Launch {
  /** The runtime with its flags, and the path of main.ts. */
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

  constructor({ command: [program = "", ...args], cwd, env }: Launch, name: string, invite = "") {
    this.#child = spawn(program, [...args, name, "0"], { cwd, env: { ...env, INVITE: invite } });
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
  const start = (name: string, invite?: string) => {
    const registry = new Registry(launch, name, invite);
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
