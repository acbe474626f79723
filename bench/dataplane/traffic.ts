import { fileURLToPath } from "node:url";
import type { World } from "@arctic/testkit/hosts/world.ts";
import type { Call } from "../../examples/quickstart/lines/call.ts";
import { NODE, program } from "./testbeds.ts";

/** Downloads and calls between the hosts of a testbed. */

/** The bytes that arrived in each time step. */
export interface Download {
  readonly step_ms: number;
  readonly bytes: readonly number[];
}

/** Used for both TCP and UDP. */
const PORT = "9600";
const TRANSFER = [...NODE, program("transfer")];
const CALL = [...NODE, fileURLToPath(new URL("../../examples/quickstart/programs/call.ts", import.meta.url))];

/** `wrapper` starts the program. */
export async function serveDownloads<H extends string>(world: World<H>, host: H, wrapper: readonly string[] = []) {
  await world.start(host, ...wrapper, ...TRANSFER, "serve", PORT).waitFor(/listening/);
}

export async function serveCalls<H extends string>(world: World<H>, host: H): Promise<void> {
  await world.start(host, ...CALL, "echo", PORT).waitFor(/listening/);
}

/** Throws if a connection fails. */
export function download<H extends string>(
  world: World<H>,
  host: H,
  server: string,
  seconds: number,
  streams = 1,
  wrapper: readonly string[] = [],
): Promise<Download> {
  return reportOf(world, host, [...wrapper, ...TRANSFER, "bulk", server, PORT, String(seconds), String(streams)]);
}

export function call<H extends string>(
  world: World<H>,
  host: H,
  server: string,
  seconds: number,
  calls = 1,
  packetBytes = 172,
): Promise<Call> {
  return reportOf(world, host, [...CALL, server, PORT, ...[seconds, calls, 0, packetBytes].map(String)]);
}

/** Runs a program that prints one JSON value. Throws if it fails. */
export async function reportOf<H extends string, T>(world: World<H>, host: H, argv: readonly string[]): Promise<T> {
  const child = world.start(host, ...argv);
  await child.ended;
  if (child.process.exitCode !== 0) throw new Error(`${argv.join(" ")} failed:\n${child.output()}`);
  return JSON.parse(child.output());
}

/** Returns the mean rate from the given second on. */
export function mbitOf({ step_ms, bytes }: Download, fromSecond = 0): number {
  const steps = bytes.slice((fromSecond * 1000) / step_ms);
  return (steps.reduce((sum, one) => sum + one, 0) * 8) / (steps.length * step_ms * 1000);
}

/** Returns the longest interval in which no byte arrived, from the given second on. */
export function longestPauseMs({ step_ms, bytes }: Download, fromSecond: number): number {
  let longest = 0;
  let current = 0;
  for (const count of bytes.slice((fromSecond * 1000) / step_ms)) {
    current = count === 0 ? current + step_ms : 0;
    longest = Math.max(longest, current);
  }
  return longest;
}
