import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { createLog } from "../../src/base/linux/log.ts";
import { HERE } from "../../src/base/linux/namespace.ts";
import { openStateDir } from "../../src/base/linux/state-dir.ts";
import type { PegasusPlan, StartPegasus } from "../../src/pegasus/contract.ts";
import { type NetworkPlan, networkPlanSchema } from "../../src/plan/contract/plan.ts";
import type { Dataplane, DataplaneOptions } from "../../src/program/dataplane.ts";
import { startDataplane } from "../../src/program/dataplane.ts";
import { createMemoryRunner, type MemoryRunner } from "../support/memory-runner.ts";
import { memorySysctls } from "../support/memory-sysctls.ts";
import { CONFIG, onLan, peer, plan, ROUTED, routed, service } from "./support/example.ts";

/** A host without WireGuard. Its kernel accepts all changes and reports nothing. */
function blindHost(): MemoryRunner {
  return createMemoryRunner((argv) => {
    if (argv.includes("wireguard")) return { code: 2, stderr: "Error: Unknown device type." };
    if (argv[0] === "wireguard-go") return undefined;
    return argv[0] === "ip" && argv.includes("-j") ? { stdout: "[]" } : {};
  });
}

let folder: string;
let dataplane: Dataplane | undefined;
const taken: PegasusPlan[] = [];

const startPegasus: StartPegasus = async () => ({
  tlsFingerprint: "ab".repeat(32),
  relayEngine: "none",
  apply: async (given) => {
    taken.push(given);
  },
  counters: async () => ({ services: [], links: [] }),
  takeUse: () => [],
  probe: async () => ({ type: "no_link", reason: "nothing is real here" }),
  setRate: () => {},
  leave: async () => {},
  stop: async () => {},
});

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "arctic-dataplane-unit-"));
  taken.length = 0;
});

afterEach(async () => {
  await dataplane?.stop(false);
  await rm(folder, { recursive: true, force: true });
});

async function start(runner: MemoryRunner, more: Partial<DataplaneOptions> = {}): Promise<Dataplane> {
  dataplane = await startDataplane({
    version: "0.0.0",
    state: await openStateDir(join(folder, "state")),
    runner,
    generation: { read: () => undefined, hasTable: () => undefined },
    changeWatch: { hasChanged: () => true },
    setCounters: () => [],
    readTable: () => undefined,
    deleteFlows: async () => 0,
    htbCounters: { read: () => new Map() },
    sysctls: memorySysctls({}),
    tuneReceiving: () => {},
    inner: undefined,
    returnPath: { set: async () => {} },
    startPegasus,
    log: createLog({ format: "json", level: "error", write: () => {} }),
    host: { ...CONFIG, hasInnerNamespace: false, namespacePath: undefined },
    pegasusPort: 61_000,
    workers: 1,
    flowLog: false,
    reconcileEveryMs: 60_000,
    agentSilenceLimitMs: 60_000,
    drainLimitMs: 60_000,
    tunnelKeyLifetimeMs: undefined,
    tunnelKeyOverlapMs: 60_000,
    ...more,
  });
  return dataplane;
}

test("the last plan's refusing rules are in the kernel before Pegasus starts", async () => {
  const state = await openStateDir(join(folder, "state"));
  await state.write("plan.json", plan([routed("entry")]));
  const runner = blindHost();
  let commandsBefore = 0;
  await start(runner, {
    startPegasus: async (options) => {
      commandsBefore = runner.recorded.filter(({ stdin }) => stdin.includes("table inet arctic {")).length;
      return startPegasus(options);
    },
  });
  expect(commandsBefore).toBe(1);
  expect(taken.map(({ services }) => services.length)).toEqual([1]);
});

test("a plan is on disk before it is in the kernel, and Pegasus listens before flows are redirected to it", async () => {
  const runner = blindHost();
  const running = await start(runner);
  const before = runner.recorded.length;
  const observation = await running.apply(plan([routed("entry")]));
  const state = await openStateDir(join(folder, "state"));
  expect(await state.read("plan.json", networkPlanSchema)).toEqual(plan([routed("entry")]));
  expect(runner.recorded.length).toBeGreaterThan(before);
  expect(taken.at(-1)?.services[0]).toMatchObject({
    serviceId: plan([routed("entry")]).services[0]?.service_id,
    limitBps: 10_000_000,
  });
  expect(observation.services[0]?.state).toBe("inactive");
});

test.each([
  ["while nothing else happens", false],
  ["during the next change", true],
])("requests are forgotten with their flows if the second look at conntrack is due %s", async (_, isChanging) => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const runner = blindHost();
  const count = (text: string) => runner.recorded.filter(({ stdin }) => stdin.includes(text)).length;
  let outdatedFlows = 0;
  let duringChange = () => {};
  const running = await start(runner, {
    host: CONFIG,
    generation: {
      read: () => 1 + runner.recorded.filter(({ argv }) => argv.join(" ") === "nft -f -").length,
      hasTable: () => undefined,
    },
    returnPath: { set: async () => duringChange() },
    deleteFlows: async () => {
      const deleted = outdatedFlows;
      outdatedFlows = 0;
      return deleted;
    },
    inner: {
      runner: blindHost(),
      generation: { read: () => undefined, hasTable: () => undefined },
      changeWatch: { hasChanged: () => true },
      setCounters: () => [],
      readTable: () => undefined,
      deleteFlows: async () => 0,
      htbCounters: { read: () => new Map() },
      sysctls: memorySysctls({}),
      tuneReceiving: () => {},
      within: HERE,
      keep: () => {},
    } as never,
  });
  await running.apply(plan([routed("exit"), onLan("exit")]));
  expect(count("flush set inet arctic host_requests")).toBe(0);

  outdatedFlows = 1;
  duringChange = () => void vi.advanceTimersByTime(1_000);
  if (isChanging) await running.apply(plan([routed("exit")]));
  else duringChange();
  await running.observe();
  expect(count("flush set inet arctic host_requests")).toBe(1);
});

test("the table is on disk for the next boot as long as there are services", async () => {
  const running = await start(blindHost());
  const table = () => readFile(join(folder, "state", "boot.nft"), "utf8").catch(() => undefined);
  expect(await table()).toBeUndefined();
  await running.apply(plan([routed("entry")]));
  expect(await table()).toMatch(/^add table inet arctic\nflush table inet arctic\ntable inet arctic {/);
  await running.apply(plan([]));
  expect(await table()).toBeUndefined();
});

test("a plan that cannot be stored applies, and the outdated one does not stay on the disk", async () => {
  const state = await openStateDir(join(folder, "state"));
  let isFull = false;
  const write: typeof state.write = async (name, value) => {
    if (isFull && name === "plan.json") throw new Error("ENOSPC: no space left on device");
    await state.write(name, value);
  };
  const running = await start(blindHost(), { state: { ...state, write }, reconcileEveryMs: 20 });
  await running.apply(plan([routed("entry"), onLan("entry")]));
  isFull = true;
  await running.apply(plan([routed("entry")]));
  expect(taken.at(-1)?.services.map(({ serviceId }) => serviceId)).toEqual([ROUTED]);
  const stored = () => readFile(join(state.path, "plan.json"), "utf8");
  expect(await stored()).toBe("");
  isFull = false;
  await expect.poll(stored).toBe(`${JSON.stringify(plan([routed("entry")]))}\n`);
});

test.each(["", "{", '{"format":7}'])(
  "a plan file with %j leaves the kernel alone until the agent sends a plan",
  async (text) => {
    const state = await openStateDir(join(folder, "state"));
    for (const name of [
      "plan.json",
      "numbers.json",
      "sysctls.json",
      "peer-keys.json",
      "leases.json",
      "exit-networks.json",
    ])
      await writeFile(join(state.path, name), text);
    const runner = blindHost();
    const running = await start(runner);
    expect((await running.observe()).services).toEqual([]);
    expect(runner.recorded.filter(({ argv }) => argv.includes("-f") || argv.includes("-force"))).toEqual([]);
    expect((await running.apply(plan([routed("entry")]))).services).toHaveLength(1);
    expect(await state.read("plan.json", networkPlanSchema)).toEqual(plan([routed("entry")]));
  },
);

test("the identity contains only public keys", async () => {
  const runner = blindHost();
  const { identity } = await start(runner);
  expect(identity.tunnel.public_key).toMatch(/^[A-Za-z0-9_-]{43}$/);
  expect(identity.tunnel_backend).toBe("none");
});

test("a second start keeps the tunnel key", async () => {
  const first = (await start(blindHost())).identity.tunnel.public_key;
  await dataplane?.stop(false);
  expect((await start(blindHost())).identity.tunnel.public_key).toBe(first);
});

test("applies run one after the other", async () => {
  const running = await start(blindHost());
  const plans = [plan([routed("entry")]), plan([]), plan([routed("entry")])];
  await Promise.all(plans.map((one) => running.apply(one)));
  expect(taken.map(({ services }) => services.length)).toEqual([0, 1, 0, 1]);
});

test("services refuse their traffic while the agent is silent for too long", async () => {
  const running = await start(blindHost(), { reconcileEveryMs: 20, agentSilenceLimitMs: 100 });
  await running.apply(plan([routed("entry")]));
  const until = async (isRefused: boolean): Promise<void> => {
    while ((taken.at(-1)?.services[0]?.refuse !== undefined) !== isRefused) {
      if (!isRefused) running.agentSeen();
      await sleep(10);
    }
  };
  await until(true);
  expect(taken.at(-1)?.services[0]?.refuse).toContain("start arctic-agent");
  await until(false);
});

test("a refused ruleset is logged once, and again if the ruleset or the error differs, or after a success", async () => {
  const blind = blindHost();
  let error: string | undefined;
  let refusals = 0;
  const runner: MemoryRunner = {
    ...blind,
    run: async (argv, stdin = "") => {
      if (error === undefined || !stdin.includes("inet arctic ")) return blind.run(argv, stdin);
      refusals += 1;
      return { code: 1, stdout: "", stderr: error };
    },
  };
  const events: string[] = [];
  const log = createLog({ format: "json", level: "warn", write: (line) => events.push(JSON.parse(line).event) });
  const running = await start(runner, { log, reconcileEveryMs: 5 });
  const loggedWhileRefused = async (refused: NetworkPlan, stderr: string): Promise<string[]> => {
    events.length = 0;
    error = stderr;
    await expect(running.apply(refused)).rejects.toThrow(stderr);
    const before = refusals;
    await expect.poll(() => refusals, { timeout: 30_000 }).toBeGreaterThan(before + 3);
    return events.filter((event) => event === "kernel_refused" || event === "reconcile_failed").sort();
  };
  const once = ["kernel_refused", "reconcile_failed"];
  const entry = plan([routed("entry")]);
  const exit = plan([routed("exit")]);

  expect(await loggedWhileRefused(entry, "Operation not permitted")).toEqual(once);
  expect(await loggedWhileRefused(entry, "Operation not permitted")).toEqual([]);
  expect(await loggedWhileRefused(entry, "No such file or directory")).toEqual(once);
  expect(await loggedWhileRefused(exit, "No such file or directory")).toEqual(["kernel_refused"]);
  error = undefined;
  await running.apply(exit);
  expect(await loggedWhileRefused(exit, "No such file or directory")).toEqual(once);
});

test("a plan that Pegasus refuses is reported", async () => {
  const failing: StartPegasus = async (options) => ({
    ...(await startPegasus(options)),
    apply: async () => Promise.reject(new Error("no worker")),
  });
  const running = await start(blindHost(), { startPegasus: failing });
  const { services } = await running.apply(plan([routed("entry")]));
  expect(services[0]?.reason).toContain("the nftables table");
  expect(services[0]?.state).toBe("inactive");
});

test("links change in small batches, because a burst of their events ends wireguard-go", async () => {
  const blind = blindHost();
  const running = await start(
    {
      ...blind,
      run: async (argv, stdin) =>
        argv.includes("wireguard") ? { code: 0, stdout: "", stderr: "" } : blind.run(argv, stdin),
    },
    { sysctls: memorySysctls({ "net/ipv6/conf/all/disable_ipv6": "0" }) },
  );
  const ids = Array.from({ length: 40 }, (_, at) => String(at).padStart(26, "0"));
  const peers = ids.map((id) => peer(`peer_${id}`, id, { tunnel: { public_key: id.padEnd(43, "A"), port: 51_840 } }));
  await running.apply(
    plan(
      ids.map((id) => service(`svc_${id}`, "entry", { peer_id: `peer_${id}` })),
      { peers },
    ),
  );
  const countsOf = (pattern: RegExp) => blind.recorded.map(({ stdin }) => stdin.match(pattern)?.length ?? 0);
  expect(countsOf(/^link add/gm).reduce((a, b) => a + b)).toBeGreaterThanOrEqual(40);
  expect(Math.max(...countsOf(/^link /gm))).toBeLessThanOrEqual(16);
});
