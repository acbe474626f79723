import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startAgent } from "@arctic/testkit/cli/agents.ts";
import { limited, mediansOf, type Row, report, withBaseline } from "./support/report.ts";

const ARCTIC = join(import.meta.dirname, "../packages/cli/bin/arctic.js");
const ROUNDS = 25;
/** The first runs fill the compile cache, as an operator's first command does. */
const WARM_UP_ROUNDS = 3;

/**
 * Measures the response time of the built CLI for a signed request to a local agent over TLS, and for shell
 * completion.
 */
async function starts(directory: string): Promise<Row[]> {
  const env = {
    PATH: process.env.PATH,
    ARCTIC_CONFIG: join(directory, "config.yaml"),
    XDG_CACHE_HOME: join(directory, "cache"),
  };
  /** Returns the duration in ms. Throws if the command fails, so that a quick failure does not count as a fast run. */
  const timeOf = (program: string, args: readonly string[]): number => {
    const startedAt = performance.now();
    const { status, stderr } = spawnSync(program, args, { env });
    if (status !== 0) throw new Error(`${program} ${args.join(" ")} exited with ${status}: ${stderr}`);
    return performance.now() - startedAt;
  };
  const run = (...args: string[]) => timeOf(ARCTIC, args);
  const [key, roots, license] = ["root.key", "roots.json", "license.json"].map((name) => join(directory, name));
  if (key === undefined || roots === undefined || license === undefined) throw new Error("expected three paths");
  run("license", "keygen", "--out", key, "--roots", roots);
  run("license", "issue", "--key", key, "--max-nodes=9", "--max-services=9", "--expires=9d", "--out", license);
  const agent = await startAgent(join(directory, "agent"), roots);
  try {
    run("bootstrap", "--url", `https://${agent.address}`, "--license-file", license, "--name", "alpha");
    const jobs = [
      () => timeOf(process.execPath, ["-e", "0"]),
      () => run("peers", "list"),
      () => run("__complete", "bash", "peers", "get", ""),
    ];
    mediansOf(WARM_UP_ROUNDS, ...jobs);
    const [bare = 0, peers = 0, completion = 0] = mediansOf(ROUNDS, ...jobs);
    return [
      limited("`arctic peers list` over TLS", "ms", peers, 400),
      limited("completion of peer names", "ms", completion, 250),
    ].map((one) => withBaseline(one, "`node -e 0`", bare));
  } finally {
    await agent.stop();
  }
}

const directory = mkdtempSync(join(tmpdir(), "arctic-bench-cli-"));
try {
  report(await starts(directory));
} finally {
  rmSync(directory, { recursive: true, force: true });
}
