import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { run as runCommand } from "../host/command.ts";
import { type Running, startProcess } from "../host/processes.ts";
import { ownUserNamespace } from "../host/user-namespace.ts";
import type { Place, World } from "../host/world.ts";
import { checkout, logPath, type Run } from "../run.ts";
import { poll } from "../state.ts";

/** Emulated WAN paths between a host and the backbone. */

export type Line = { roundTripMs: number; lossPercent: number; rateMbit: number; queueMs: number };

const REAL_TIME = ["--rr", "10"];

/** Returns why this host cannot emulate a WAN path accurately, or undefined if it can. */
export function missingForLines(): string | undefined {
  if (ownUserNamespace() !== undefined) return "their emulator needs real-time priority and large socket buffers";
  return spawnSync("chrt", [...REAL_TIME, "true"]).status === 0 ? undefined : "their emulator needs real-time priority";
}

/** Runs `ip -batch` commands in the namespace of `place`. */
export async function ip({ namespaceByPlace }: World, place: Place, ...lines: string[]): Promise<void> {
  await runCommand(["ip", "-n", namespaceByPlace[place], "-batch", "-"], { stdin: `${lines.join("\n")}\n` });
}

/**
 * Inserts an emulated WAN path behind the backbone's interface `port`, where a host's cable ends. The other end of the
 * path is the new interface `name`, which is up but not yet connected. Returns the emulator.
 */
export async function insertLine(run: Run, world: World, port: string, name: string, line: Line): Promise<Running> {
  const inner = `${name}0`;
  const added = [`link add ${name} up type veth peer name ${inner}`, `link set ${inner} up`];
  await ip(world, "backbone", `link set ${port} nomaster`, ...added);
  const program = join(checkout, "examples/quickstart/programs/distance.ts");
  const settings = [line.roundTripMs / 2, line.lossPercent, line.rateMbit, line.queueMs].map(String);
  const emulator = startProcess(run.inventory, {
    name: `line-${name}`,
    namespace: world.namespaceByPlace.backbone,
    // Use real-time priority, because scheduling delays would make the path worse than specified.
    argv: ["chrt", ...REAL_TIME, process.execPath, program, inner, port, ...settings],
    logPath: logPath(run, `line-${name}`),
  });
  await poll(30_000, async () => {
    const said = readFileSync(emulator.logPath, "utf8");
    return said.includes("ready") ? undefined : `the WAN emulator has not started: ${said}`;
  });
  return emulator;
}
