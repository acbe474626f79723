/** Runs the README's programs against a real agent. `npm run runtimes` starts this file with a project folder. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { startLoopbackCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { examplesIn } from "../../../../scripts/installs/readme-examples.mjs";
import { fetchCertificate } from "../../src/index.ts";

/** Runs each program with Node in a new folder under `project`. Throws if the output differs from the README. */
export async function runReadmePrograms(project: string, nodeOptions: readonly string[] = []): Promise<number> {
  const examples = examplesIn(new URL("../../README.md", import.meta.url));
  const cluster = await startLoopbackCluster(1);
  const cwd = mkdtempSync(join(project, "readme-"));
  try {
    const { agent, made } = cluster.at(0);
    const env = {
      ARCTIC_URL: agent.address(),
      ARCTIC_CLIENT_ID: made.client_id,
      ARCTIC_CLIENT_SECRET: made.client_secret,
    };
    writeFileSync(join(cwd, "ca.pem"), (await fetchCertificate(agent.address(), 60_000)).pem);
    for (const { title, program, output } of examples) {
      writeFileSync(join(cwd, "main.mts"), program);
      const options = { cwd, env, timeout: 100_000 };
      const { stdout } = await promisify(execFile)(process.execPath, [...nodeOptions, "main.mts"], options);
      if (stdout !== output) throw new Error(`the program under "${title}" printed:\n${stdout}`);
    }
    return examples.length;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
    await cluster.remove();
  }
}

if (import.meta.main) await runReadmePrograms(process.argv[2] ?? ".");
