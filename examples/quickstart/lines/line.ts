import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { run as runCommand } from "../host/command.ts";
import { type Running, startProcess } from "../host/processes.ts";
import { ownUserNamespace } from "../host/user-namespace.ts";
import type { Place, World } from "../host/world.ts";
import { checkout, logPath, type Run } from "../run.ts";
import { poll } from "../state.ts";

/** Emulated lines between a host and the backbone. */

export type Line = { roundTripMs: number; lossPercent: number; rateMbit: number; queueMs: number };

const REAL_TIME = ["--rr", "10"];

/** Returns why this host cannot emulate a line faithfully, or undefined if it can. */
export function missingForLines(): string | undefined {
  if (ownUserNamespace() !== undefined) return "their emulator needs real-time priority and large socket buffers";
  return spawnSync("chrt", [...REAL_TIME, "true"]).status === 0 ? undefined : "their emulator needs real-time priority";
}

/** Runs lines of `ip -batch` in a place. */
export async function ip({ namespaceByPlace }: World, place: Place, ...lines: string[]): Promise<void> {
  await runCommand(["ip", "-n", namespaceByPlace[place], "-batch", "-"], { stdin: `${lines.join("\n")}\n` });
}

/**
 * Puts a line behind the backbone's link `port`, where a host's cable ends. The line's other end is the new link `name`, which
 * is up and not connected yet. Returns the emulator.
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
    // With real-time priority: late packets would make the line worse than it should be.
    argv: ["chrt", ...REAL_TIME, process.execPath, program, inner, port, ...settings],
    logPath: logPath(run, `line-${name}`),
  });
  await poll(30_000, async () => {
    const said = readFileSync(emulator.logPath, "utf8");
    return said.includes("ready") ? undefined : `the line's emulator has not started: ${said}`;
  });
  return emulator;
}
