import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { createDeviceKeys } from "@arctic/client/internal";
import { PLAN_LEVEL } from "@arctic/dataplane/internal/plan";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { reportWith, startScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { started, stopped } from "../agent/built.ts";
import { limited, median, report, row, shown } from "../support/report.ts";

const ARCTIC = join(import.meta.dirname, "../../packages/cli/bin/arctic.js");
const ROUNDS = 3;
/** The unit of the CPU times in proc(5). */
const TICKS_PER_SECOND = 100;

interface Cost {
  readonly cpuSeconds: number;
  readonly seconds: number;
  readonly peakMegabytes: number;
}

/** Returns a compose file with one site, 300 devices and 500 rules for each unit of `scale`. */
function fileOf(port: number, scale: number): object {
  const devices = Array.from({ length: 300 * scale }, (_, at) => ({
    name: `laptop-${at}`,
    peer: "hq",
    public_key: createDeviceKeys().public_key,
    groups: [`team-${at % 20}`],
  }));
  const access = Array.from({ length: 500 * scale }, (_, at) => ({
    name: `rule-${at}`,
    from: [`laptop-${at % devices.length}`],
    to: [`10.1.${at % 200}.10/32`],
    ports: [`tcp/${1_000 + at}`],
  }));
  const peers = [{ name: "hq", address: `127.0.0.1:${port}` }];
  return { version: "v1", peers, networks: [{ name: "hq", cidr: "10.1.0.0/16", peer: "hq" }], devices, access };
}

function serverFileOf(clients: number): string {
  const key = () => randomBytes(32).toString("base64");
  const peers = Array.from(
    { length: clients },
    (_, at) =>
      `# laptop-${at}\n[Peer]\nPublicKey = ${key()}\nPresharedKey = ${key()}\nAllowedIPs = 10.8.${1 + (at >> 8)}.${at & 255}/32\n`,
  );
  return [`[Interface]\nAddress = 10.8.0.1/16\nListenPort = 51820\nPrivateKey = ${key()}\n`, ...peers].join("\n");
}

function cpuSecondsOf(pid: number | undefined): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** Applies a file to an empty cluster with the built CLI and agent. The data plane only receives the plan. */
async function costOf(command: string, textFor: (port: number) => string, ...later: string[]): Promise<Cost> {
  const directory = mkdtempSync(join(tmpdir(), "arctic-bench-apply-"));
  const at = (name: string) => join(directory, name);
  const authority = createAuthority();
  const dataplane = startScriptedDataplane(at("dataplane.sock"), {
    ...reportWith(["10.1.0.1/16"]),
    plan_level: PLAN_LEVEL,
  });
  dataplane.devicePort = 51_830;
  const agent = await started(at("agent"), authority.rootsPath, { ARCTIC_DATAPLANE_SOCKET: at("dataplane.sock") });
  const env = { PATH: process.env.PATH, ARCTIC_CONFIG: at("config.yaml"), XDG_CACHE_HOME: at("cache") };
  const arctic = (...args: string[]) => promisify(execFile)(ARCTIC, args, { env, maxBuffer: 2 ** 28 });
  try {
    writeFileSync(at("license.json"), JSON.stringify(authority.issue()));
    writeFileSync(at("input"), textFor(agent.port));
    await arctic("bootstrap", "--url", agent.url, "--license-file", at("license.json"), "--name", "hq");
    const cpuBefore = cpuSecondsOf(agent.process.pid);
    const startedAt = performance.now();
    await arctic(...command.split(" "), at("input"), "--yes");
    for (const line of later) await arctic(...line.split(" "));
    return {
      cpuSeconds: cpuSecondsOf(agent.process.pid) - cpuBefore,
      seconds: (performance.now() - startedAt) / 1_000,
      peakMegabytes:
        Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${agent.process.pid}/status`, "utf8"))?.[1]) / 1_024,
    };
  } finally {
    await stopped(agent.process);
    dataplane.close();
    authority.remove();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function medianCost(...run: Parameters<typeof costOf>): Promise<Cost> {
  const costs: Cost[] = [];
  for (let round = 0; round < ROUNDS; round += 1) costs.push(await costOf(...run));
  return {
    cpuSeconds: median(costs.map(({ cpuSeconds }) => cpuSeconds)),
    seconds: median(costs.map(({ seconds }) => seconds)),
    peakMegabytes: median(costs.map(({ peakMegabytes }) => peakMegabytes)),
  };
}

const small = await medianCost("compose apply", (port) => JSON.stringify(fileOf(port, 1)));
const large = await medianCost("compose apply", (port) => JSON.stringify(fileOf(port, 10)));
const importing = (clients: number) =>
  medianCost(
    "devices import --group=staff",
    () => serverFileOf(clients),
    "access allow --from staff --to staff",
    "status",
  );
const few = await importing(500);
const many = await importing(5_000);
report([
  limited("300 devices and 500 rules: the agent's CPU time", "s", small.cpuSeconds, 5),
  shown("the same: the whole command", "s", small.seconds),
  row("ten times as many: the agent's CPU time", "s", large.cpuSeconds, "a tenth", small.cpuSeconds, { atMost: 12 }),
  shown("the same: the whole command", "s", large.seconds),
  row(
    "importing 5,000 clients, with a rule among them all: the commands",
    "s",
    many.seconds,
    "500 clients",
    few.seconds,
    { atMost: 12 },
  ),
  row("the same: the agent's peak memory", "MB", many.peakMegabytes, "500 clients", few.peakMegabytes, { atMost: 12 }),
]);
