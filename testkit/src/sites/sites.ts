/**
 * Two sites in network namespaces, and what can be done to their machines.
 *
 *     client0, client1, … ── entry ── wire ── exit ── server0, server1, …, standby
 *
 * The wire is the provider's router. Its namespace also holds all switches.
 */
import { execFile } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { useCubic } from "../hosts/congestion-control.ts";
import { type EmulatedLine, emulateLine, type Line } from "../hosts/emulated-line.ts";
import { addNamespace } from "../hosts/namespaces.ts";
import { makeHosts, type World } from "../hosts/world.ts";

export type Gateway = "entry" | "exit";
export type Machine = Gateway | "standby" | `client${number}` | `server${number}`;
/** A laptop that joins a gateway with WireGuard. Only the host events have devices. */
export type Device = `${Gateway}-device`;
/** `line` is the emulator of a slow uplink. */
export type Place = Machine | Device | "wire" | "line";
export type Sites = World<Place>;

interface Interface {
  readonly name: string;
  readonly bridge: string;
  readonly address: string;
}

export const GATEWAYS = ["entry", "exit"] as const;
export const LANS = { entry: "10.71.1", exit: "10.71.3" } as const;
export const UPLINKS = { entry: "10.70.1", exit: "10.70.2" } as const;

const run = promisify(execFile);

export const shell = (sites: Sites, place: Place, ...lines: string[]): Promise<string> =>
  sites.inside(place, "sh", "-ec", lines.join("\n"));

/** Creates the namespaces for this many pairs of a client and a server. */
export function makeSites(pairs: number, others: readonly Place[] = []): Promise<Sites> {
  return makeHosts(["wire", ...machinesOf(pairs), ...others]);
}

export async function wireUp(sites: Sites, pairs: number): Promise<void> {
  // A bridge without a fixed MAC address changes its address when its ports change.
  const switches = GATEWAYS.flatMap((gateway) => [
    `ip link add lan-${gateway} up type bridge`,
    `ip link add wan-${gateway} address ${macOf(`${UPLINKS[gateway]}.1`)} up type bridge`,
    `ip address add ${UPLINKS[gateway]}.1/24 dev wan-${gateway}`,
  ]);
  await shell(sites, "wire", ...switches, "ip route add blackhole default", "sysctl -qw net.ipv4.ip_forward=1");
  await Promise.all(
    machinesOf(pairs).map(async (machine) => {
      await configure(sites, machine);
      await plugIn(sites, machine);
    }),
  );
}

/** Replaces the entry's uplink with an emulated path. The sites need the place `line`. */
export async function emulateUplink(sites: Sites, line: Line): Promise<EmulatedLine> {
  await shell(sites, "wire", "ip link delete entry.eth0", "ip link delete wan-entry");
  const site = { namespace: sites.name("entry"), link: "eth0", cidr: `${addressOf("entry")}/24` };
  const far = { namespace: sites.name("wire"), link: "wan-entry", cidr: `${UPLINKS.entry}.1/24` };
  const emulated = await emulateLine(sites, "line", { site, far }, line);
  await shell(sites, "entry", `ip route add default via ${UPLINKS.entry}.1`);
  return emulated;
}

/** The address of the interface with the default route: a gateway's uplink, or another machine's only interface. */
export function addressOf(machine: Machine): string {
  if (machine === "entry" || machine === "exit") return `${UPLINKS[machine]}.2`;
  if (machine === "standby") return `${LANS.exit}.9`;
  return `${LANS[siteOf(machine)]}.${10 + Number(machine.replace(/\D+/, ""))}`;
}

export async function plugIn(sites: Sites, machine: Machine): Promise<void> {
  const lines = interfacesOf(machine).map(({ name, bridge }) => `ip link set ${machine}.${name} master ${bridge}`);
  await shell(sites, "wire", ...lines);
}

/** Blocks all traffic to and from the machine. Its interfaces stay up. */
export async function unplug(sites: Sites, machine: Machine): Promise<void> {
  await shell(sites, "wire", ...interfacesOf(machine).map(({ name }) => `ip link set ${machine}.${name} nomaster`));
}

/**
 * Kills every process of the machine, including the processes in a data plane's inner namespace, and
 * waits until they are gone.
 */
export async function killProcesses(sites: Sites, machine: Machine): Promise<void> {
  const paths = [`/run/netns/${sites.name(machine)}`, `${sites.folder}/${machine}/namespace`];
  const namespaces = new Set(paths.flatMap((path) => inodeOf(path) ?? []));
  const isInside = (pid: string): boolean => namespaces.has(inodeOf(`/proc/${pid}/ns/net`) ?? -1);
  for (;;) {
    const pids = readdirSync("/proc").filter((entry) => /^\d+$/.test(entry) && isInside(entry));
    if (pids.length === 0) return;
    // Stop all processes first, so that none of them reacts to the death of another.
    for (const signal of ["SIGSTOP", "SIGKILL"]) for (const pid of pids) signalIfThere(Number(pid), signal);
    await sleep(20);
  }
}

/** Gives a machine without processes a new network namespace, as a boot does. It stays unplugged. */
export async function replaceKernel(sites: Sites, machine: Machine): Promise<void> {
  await shell(sites, "wire", ...interfacesOf(machine).map(({ name }) => `ip link delete ${machine}.${name}`));
  await run("ip", ["netns", "delete", sites.name(machine)]);
  await addNamespace(sites.name(machine));
  await configure(sites, machine);
}

/** Replaces the address that `addressOf` returns, and returns the new one. */
export async function renumber(sites: Sites, machine: Machine): Promise<string> {
  const address = addressOf(machine).replace(/\d+$/, (host) => String(Number(host) + 100));
  await shell(
    sites,
    machine,
    "sysctl -qw net.ipv4.conf.eth0.promote_secondaries=1",
    `ip address add ${address}/24 dev eth0`,
    `ip address delete ${addressOf(machine)}/24 dev eth0`,
  );
  return address;
}

/** The commands with which a machine creates an interface. The cable's other end is in the wire, and unplugged. */
export function cableCommands(sites: Sites, machine: Machine, name: string, mac: string): string[] {
  return [
    `ip link add ${name} address ${mac} up type veth peer name ${machine}.${name} netns ${sites.name("wire")}`,
    `ip -n ${sites.name("wire")} link set ${machine}.${name} up`,
  ];
}

function machinesOf(pairs: number): Machine[] {
  const endpoints = Array.from({ length: pairs }, (_, pair): Machine[] => [`client${pair}`, `server${pair}`]);
  return [...GATEWAYS, "standby", ...endpoints.flat()];
}

async function configure(sites: Sites, machine: Machine): Promise<void> {
  const isGateway = machine === "entry" || machine === "exit";
  await shell(
    sites,
    machine,
    "ip link set lo up",
    ...interfacesOf(machine).flatMap(({ name, address }) => [
      ...cableCommands(sites, machine, name, macOf(address)),
      `ip address add ${address}/24 dev ${name}`,
    ]),
    `ip route add default via ${addressOf(machine).replace(/\d+$/, "1")}`,
    isGateway ? "sysctl -qw net.ipv4.ip_forward=1" : "",
  );
  if (!isGateway) await useCubic(sites, [machine]);
}

function interfacesOf(machine: Machine): Interface[] {
  const address = addressOf(machine);
  if (machine !== "entry" && machine !== "exit") return [{ name: "eth0", bridge: `lan-${siteOf(machine)}`, address }];
  return [
    { name: "eth0", bridge: `wan-${machine}`, address },
    { name: "lan0", bridge: `lan-${machine}`, address: `${LANS[machine]}.1` },
  ];
}

const siteOf = (machine: Machine): Gateway => (machine.startsWith("client") ? "entry" : "exit");

export const macOf = (address: string): string =>
  ["02", "00", ...address.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"))].join(":");

/** Undefined if the file is gone, or belongs to a process that this user may not inspect. */
function inodeOf(path: string): number | undefined {
  try {
    return statSync(path).ino;
  } catch {
    return undefined;
  }
}

function signalIfThere(pid: number, signal: string): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}
