import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { launcher, personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { parseConfig } from "../../src/config/config-file.ts";

const KILLS = 10;

let directory = "";
let agents: RunningAgent[] = [];
const at = (name: string) => join(directory, name);
const { ok } = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-interrupted-"));
  await ok("license", "keygen", "--out", at("root.key"), "--roots", at("roots.json"));
  const limits = ["--max-nodes", "5", "--max-services", "10", "--expires", "365d"];
  await ok("license", "issue", "--key", at("root.key"), ...limits, "--out", at("license.json"));
  agents = await Promise.all(["alpha", "beta"].map((name) => startAgent(at(name), at("roots.json"))));
});
afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

/** The CLI signals itself, because a signal from the test could arrive after the last step on a busy machine. */
const INTERRUPT_AFTER_FIRST_STEP = `
  const write = process.stderr.write.bind(process.stderr);
  process.stderr.write = (text, ...rest) => {
    if (String(text).includes("✓")) process.kill(process.pid, "SIGINT");
    return write(text, ...rest);
  };`;

function start(args: readonly string[], environment: NodeJS.ProcessEnv = {}): ChildProcess {
  return spawn(launcher(directory), args, {
    env: { PATH: process.env.PATH, HOME: directory, ARCTIC_CONFIG: at("config.yaml"), ...environment },
    stdio: "ignore",
  });
}

test("after Ctrl-C, the next apply continues", async () => {
  const peers = agents.map(
    ({ address }, index) => `  - {name: ${index === 0 ? "alpha" : "beta"}, address: ${address}}`,
  );
  writeFileSync(
    at("cluster.yaml"),
    `version: v1\nlicense: license.json\npeers:\n${peers.join("\n")}\nservices:\n  - {name: lan, source_peer: alpha, target_peer: beta, routes: [{dest_cidr: 10.0.0.0/8}]}\n`,
  );
  const apply = ["compose", "apply", "-f", at("cluster.yaml"), "--save-config"];
  writeFileSync(at("interrupt.mjs"), INTERRUPT_AFTER_FIRST_STEP);
  const [, signal] = await once(start(apply, { NODE_OPTIONS: `--import=${at("interrupt.mjs")}` }), "exit");
  expect(signal).toBe("SIGINT");
  const left = JSON.parse(await ok(...apply, "--json"));
  expect(left.done.length).toBeGreaterThan(0);
  expect(left.done.map((step: { text: string }) => step.text).join()).not.toContain("bootstrap alpha");
  expect(JSON.parse(await ok(...apply, "--json"))).toMatchObject({ changed: false, done: [] });
});

test(`the configuration is intact after each of ${KILLS} interruptions`, async () => {
  for (let kill = 0; kill < KILLS; kill += 1) {
    const child = start(["config", "set", "name", `name-${kill}`]);
    const ended = once(child, "exit");
    await Promise.race([sleep(150 + kill * 60), ended]);
    child.kill("SIGINT");
    await ended;
    const { clusters } = parseConfig(readFileSync(at("config.yaml"), "utf8"), "config.yaml");
    expect(Object.keys(clusters)).toHaveLength(1);
  }
  expect(await ok("peers", "list")).toContain("beta");
});
