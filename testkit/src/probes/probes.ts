/** Runs the probe program on a host. */
import { fileURLToPath } from "node:url";
import type { Child, World } from "../hosts/world.ts";

/** The program. Its first comment lists the commands. */
export const PROBES = fileURLToPath(new URL("./probes.py", import.meta.url));

/** The server for the command `try`. */
export const PROBE_SERVER = fileURLToPath(new URL("./server.py", import.meta.url));

/** Starts a TCP and UDP server at each address and port. Each server replies with the client address that it sees. */
export async function serve(
  world: World<string>,
  host: string,
  addresses: readonly string[],
  ports: readonly number[],
): Promise<void> {
  await world.start(host, "python3", PROBES, "serve", addresses.join(), ports.join()).waitFor(/listening/);
}

/**
 * Tries each connection, written as `SOURCE DESTINATION tcp/PORT`. For each connection that the server
 * answered, returns the address that the server saw. Waits for the answers to `expected`, and includes
 * other answers that arrive meanwhile.
 */
export async function probe(
  world: World<string>,
  host: string,
  all: readonly string[],
  expected: readonly string[],
): Promise<Record<string, string>> {
  return JSON.parse(await world.inside(host, "python3", PROBES, "probe", all.join(), expected.join()));
}

/**
 * Holds a TCP connection and a stream of datagrams from the server. Prints `PROTOCOL flows`, and later
 * `PROTOCOL ended`.
 */
export function hold(world: World<string>, host: string, address: string, port: number): Child {
  return world.start(host, "python3", PROBES, "hold", address, String(port));
}

/** Sends one datagram from an address that the host does not have. */
export function forge(world: World<string>, host: string, from: string, to: string, ttl: number): Promise<string> {
  return world.inside(host, "python3", PROBES, "forge", from, to, String(ttl));
}

/**
 * Sends datagrams continuously, from and to `port`. Prints `hears` when the other side's datagrams arrive, and
 * `silence` when they stop.
 */
export function talk(world: World<string>, host: string, address: string, port: number): Child {
  return world.start(host, "python3", PROBES, "talk", address, String(port));
}
