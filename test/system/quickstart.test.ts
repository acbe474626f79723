import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll, testBeyondSample } from "@arctic/testkit/base/repeats.ts";
import { describeSystem } from "@arctic/testkit/base/system.ts";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { allCapabilities } from "../../examples/quickstart/host/capabilities.ts";
import { readInventory } from "../../examples/quickstart/host/inventory.ts";
import { removeAll, startTicksOf } from "../../examples/quickstart/host/remove.ts";
import { pidsInUserNamespace } from "../../examples/quickstart/host/user-namespace.ts";
import type { Result } from "../../examples/quickstart/view/result.ts";

/** The quickstart as a user runs it, with the built packages and a temporary run directory. */
const checkout = join(import.meta.dirname, "../..");
const main = join(checkout, "examples/quickstart/main.ts");
/** These limits only end a run that hangs. Beside other clusters, each of its steps can take a quarter of a minute. */
const limitMs = 300_000;
const silenceLimitMs = 120_000;

let folder = "";
const started: { child: ChildProcess; ended: Promise<unknown> }[] = [];

beforeAll(() => {
  folder = mkdtempSync("/tmp/arctic-quickstart-test-");
});
// A run that outlived its test would hold the lock of the run directory, and fail the following tests.
afterEach(stopRuns);
afterAll(async () => {
  await stopRuns();
  // A test that failed may have left a killed run.
  const left = readInventory(join(folder, "run"));
  if (left !== undefined) await removeAll(left, join(folder, "run"));
  rmSync(folder, { recursive: true, force: true });
});

let before: Record<string, string>;

describeSystem("the quickstart with traffic", allCapabilities, () => {
  let first: { code: number | null; result: Result; output: string };

  beforeAll(async () => {
    before = hostState();
    first = await runToEnd();
  }, limitMs);

  test("passes every check and exits with 0", () => {
    expect(first.result.checks.filter(({ ok }) => !ok)).toEqual([]);
    expect(first.result).toMatchObject({ ok: true, mode: "traffic", missing: [] });
    expect(first.code).toBe(0);
  });

  test.each([
    ["download over TCP", "Pegasus", "20 MB"],
    ["download over TCP, IPv6", "Pegasus", "5 MB"],
    ["datagrams over UDP", "Tempest", "100 of 100 answered"],
    ["ICMP echo", "Tempest", "5 of 5 answered"],
    ["ICMP echo, IPv6", "Tempest", "5 of 5 answered"],
    ["download by the service's own address", "Pegasus", "5 MB"],
    ["download while the uplink's interface restarts", "Pegasus", "100 MB"],
  ])("%s is carried by %s", (name, carriedBy, amount) => {
    expect(checkNamed(first.result, name)).toMatchObject({ ok: true, carried_by: carriedBy, amount });
  });

  test("the client cannot reach the server without the cluster", () => {
    expect(checkNamed(first.result, "the client cannot reach the server yet").ok).toBe(true);
  });

  test("connects the sites with the README's commands", () => {
    const commands = first.result.checks.flatMap(({ name }) => /# arctic (init|join|\w+ \w+)/.exec(name)?.[1] ?? []);
    expect([...new Set(commands)]).toEqual([
      "init",
      "join",
      "networks add",
      "access allow",
      "compose apply",
      "names add",
    ]);
  });

  test("shows a port that the rule keeps closed", () => {
    expect(checkNamed(first.result, "the rule keeps port 5432 closed").ok).toBe(true);
  });

  test("shows a page that is fetched by name", () => {
    expect(checkNamed(first.result, "the client fetches a page by name").ok).toBe(true);
  });

  test("the counters at entry and exit account for the traffic", () => {
    for (const host of ["alpha", "gamma"]) {
      expect(checkNamed(first.result, `${host}'s counters account for the traffic`).ok).toBe(true);
    }
  });

  test("ends on a converged cluster", () => {
    expect(first.output).toMatch(/^converged +yes$/m);
  });

  test("leaves nothing behind, and the host's own network unchanged", () => {
    expectNothingLeftOf(first.result.run_id);
  });

  test(
    "the next start cleans up after a run that was killed",
    async () => {
      const killed = start(["--once"]);
      await killed.waitFor("three data planes and three agents");
      killed.child.kill("SIGKILL");
      await killed.ended;
      const killedId = currentRunId();
      expect(namespacesOf(killedId)).toHaveLength(7);

      const next = start(["--once"]);
      await next.waitFor("had left behind");
      await next.waitFor("the client cannot reach the server yet");
      expect(namespacesOf(killedId)).toEqual([]);
      next.child.kill("SIGINT");
      expect(await next.ended).toBe(130);
      expectNothingLeftOf(killedId);
    },
    limitMs,
  );

  test(
    "leaves nothing behind after a signal, even if more signals arrive during the clean-up",
    async () => {
      const interrupted = start(["--once"]);
      await interrupted.waitFor("the client cannot reach the server yet");
      const runId = currentRunId();
      interrupted.child.kill("SIGINT");
      await interrupted.waitFor("cleaning up");
      interrupted.child.kill("SIGINT");
      interrupted.child.kill("SIGTERM");
      expect(await interrupted.ended).toBe(130);
      expectNothingLeftOf(runId);
    },
    limitMs,
  );

  test(
    "refuses to start while another quickstart is running, and does not disturb it",
    async () => {
      const running = start([]);
      await running.waitFor("seven network namespaces");
      const runId = currentRunId();
      const second = start(["--once"]);
      expect(await second.ended).toBe(1);
      expect(second.output()).toContain(`Another quickstart is running (pid ${running.child.pid}`);
      running.child.kill("SIGTERM");
      expect([0, 130]).toContain(await running.ended);
      expectNothingLeftOf(runId);
    },
    limitMs,
  );
});

const DROP_CAPABILITIES = ["setpriv", "--bounding-set", "-net_admin,-sys_admin"];

const WITHOUT_PRIVILEGES = {
  "as an ordinary user": ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"],
  "as root in a default container": DROP_CAPABILITIES,
};

describeSystem("the quickstart without privileges", allCapabilities, () => {
  const probe = spawnSync("env", [...DROP_CAPABILITIES, "unshare", "--map-root-user", "--net", "--mount", "true"]);

  describeUnlessMissing(
    probe.status === 0 ? undefined : "no unprivileged user namespaces",
    "in a user namespace",
    () => {
      testBeyondSample(
        "carries traffic, serves the user's commands, and leaves no process after a kill and a restart",
        { timeout: limitMs },
        async () => {
          const running = start(["--quick", "--json"], DROP_CAPABILITIES);
          await running.waitFor("all three have the same state");
          await running.waitFor("Running until Ctrl-C");
          expect(JSON.parse(running.result())).toMatchObject({ ok: true, mode: "traffic" });
          const listNetworks = [...DROP_CAPABILITIES, join(folder, "run/arctic"), "networks", "list"];
          expect(execFileSync("env", listNetworks, { encoding: "utf8" })).toContain("server-lan");

          const inventory = readInventory(join(folder, "run"));
          const pids = pidsInUserNamespace(inventory?.user_namespace ?? "");
          expect(pids.length).toBeGreaterThan(inventory?.processes.length ?? 0);
          running.child.kill("SIGKILL");
          await running.ended;
          const next = start(["--once"], DROP_CAPABILITIES);
          await next.waitFor("seven network namespaces");
          expect(pids.filter((pid) => startTicksOf(pid) !== undefined)).toEqual([]);
          next.child.kill("SIGINT");
          expect(await next.ended).toBe(130);
          expect(next.output()).toMatch(/\nSkipped: the distant sites .* as root .*\n$/);
          expect(existsSync(join(folder, "run"))).toBe(false);
        },
      );

      // These runs are not `--quick`, because a quick run has no device.
      test.for(sampleOrAll(Object.entries(WITHOUT_PRIVILEGES), 0))(
        "npm start -- --once passes %s, including the laptop",
        { timeout: limitMs },
        async ([, wrapper]) => {
          const { code, output, result } = await npmStart(wrapper);
          expect(code, output).toBe(0);
          expect(result()).toMatchObject({ ok: true, mode: "traffic" });
          expect(checkNamed(result(), "a laptop behind NAT joins with wg-quick").ok).toBe(true);
        },
      );

      test("runs the control plane if it may create no further namespaces", { timeout: limitMs }, async () => {
        // This limit applies only inside the new user namespace.
        const forbid = 'echo 0 >/proc/sys/user/max_user_namespaces; exec "$@"';
        const container = ["unshare", "--map-root-user", "sh", "-ec", forbid, "sh", ...DROP_CAPABILITIES];
        const { code, result, output } = await runToEnd([], container);
        expect(result).toMatchObject({ ok: true, mode: "control-plane" });
        expect(output).toMatch(/\nSkipped: all traffic .*CAP_SYS_ADMIN.*--privileged.*\n$/);
        expect(code).toBe(0);
      });
    },
  );
});

describe("the quickstart without traffic", () => {
  testBeyondSample("runs three agents on loopback and says why there is no traffic", { timeout: limitMs }, async () => {
    const { code, result, output } = await runToEnd(["--control-plane"]);
    expect(result.checks.filter(({ ok }) => !ok)).toEqual([]);
    expect(result).toMatchObject({
      ok: true,
      mode: "control-plane",
      missing: ["--control-plane was given"],
    });
    expect(output).toContain("This run shows no traffic");
    expect(code).toBe(0);
    expect(existsSync(join(folder, "run"))).toBe(false);
  });

  test("exits with 2 and prints the usage for an unknown option", async () => {
    const mistyped = start(["--onec"]);
    expect(await mistyped.ended).toBe(2);
    expect(mistyped.output()).toContain("npm start -- [--once]");
  });
});

async function stopRuns(): Promise<void> {
  for (const { child, ended } of started.splice(0)) {
    child.kill("SIGTERM");
    await Promise.race([ended, sleep(20_000, undefined, { ref: false })]);
    child.kill("SIGKILL");
  }
}

/** The host's own network settings, which the quickstart must not change. */
function hostState(): Record<string, string> {
  const outputOf = (...argv: [string, ...string[]]) => execFileSync(argv[0], argv.slice(1), { encoding: "utf8" });
  return {
    tables: outputOf("nft", "list", "tables"),
    rules: outputOf("ip", "rule") + outputOf("ip", "-6", "rule"),
    links: outputOf("ip", "-brief", "link"),
    sockets: existsSync("/run/wireguard") ? readdirSync("/run/wireguard").join() : "",
  };
}

/** The namespaces of one run, which have its id in their names. Other quickstarts may be running on this host. */
function namespacesOf(runId: string): string[] {
  const lines = execFileSync("ip", ["netns", "list"], { encoding: "utf8" }).split("\n");
  return lines.filter((line) => line.startsWith(`arctic-${runId}-`));
}

/** The id of the run in the test's run directory. */
function currentRunId(): string {
  return readInventory(join(folder, "run"))?.run_id ?? "none";
}

function expectNothingLeftOf(runId: string): void {
  expect(namespacesOf(runId)).toEqual([]);
  expect(hostState()).toEqual(before);
  expect(existsSync(join(folder, "run"))).toBe(false);
}

function checkNamed(result: Result, name: string): Result["checks"][number] {
  const found = result.checks.find((check) => check.name === name);
  if (found === undefined) throw new Error(`no check is named "${name}"`);
  return found;
}

async function runToEnd(args: string[] = [], wrapper: readonly string[] = []) {
  const run = start(["--once", "--quick", "--json", ...args], wrapper);
  const code = await run.ended;
  return { code, output: run.output(), result: JSON.parse(run.result()) as Result };
}

/** Runs `npm start` in a mount of the checkout, because another user may not be able to enter the checkout's parents. */
async function npmStart(wrapper: readonly string[]) {
  const home = mkdtempSync("/tmp/arctic-quickstart-home-");
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  chmodSync(home, 0o1777);
  // Only the private mount namespace has these mounts. The TUN device gets udev's mode, which a host without udev lacks.
  const mounts = 'mount --bind "$0" /mnt; mount -t tmpfs tmpfs /dev/net; mknod -m 666 /dev/net/tun c 10 200';
  const inMount = ["unshare", "--mount", "sh", "-ec", `${mounts}; cd /mnt; exec "$@"`, checkout];
  const user = ["env", "--ignore-environment", `PATH=${process.env.PATH}`, `HOME=${home}`, "ARCTIC_NO_INSTALL=1"];
  const npm = ["npm", "start", "--silent", "--", "--once", "--json", "--run-dir", join(home, "run")];
  const run = launch([...inMount, ...wrapper, ...user, ...npm]);
  const code = await run.ended;
  return { code, output: run.output(), result: () => JSON.parse(run.result()) as Result };
}

function start(args: string[], wrapper: readonly string[] = []) {
  const argv = ["--conditions=arctic-source", main, "--run-dir", join(folder, "run"), ...args];
  return launch([...wrapper, process.execPath, ...argv]);
}

function launch(argv: readonly string[]) {
  const child = spawn("env", argv, { stdio: ["ignore", "pipe", "pipe"] });
  const ended = new Promise<number | null>((resolve) => child.on("close", resolve));
  started.push({ child, ended });
  let out = "";
  let err = "";
  let printedAt = Date.now();
  child.stdout.on("data", (part) => {
    out += String(part);
    printedAt = Date.now();
  });
  child.stderr.on("data", (part) => {
    err += String(part);
    printedAt = Date.now();
  });
  return {
    child,
    output: () => `${out}${err}`,
    result: () => out,
    ended,
    waitFor: async (expected: string) => {
      while (!`${out}${err}`.includes(expected)) {
        if (child.exitCode !== null || Date.now() - printedAt > silenceLimitMs)
          throw new Error(`the quickstart did not print "${expected}":\n${out}${err}`);
        await sleep(20);
      }
    },
  };
}
