import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { useCubic } from "./congestion-control.ts";
import { addNamespace, processesIn } from "./namespaces.ts";

const run = promisify(execFile);

/** Hosts in network namespaces. */
export interface World<H extends string = Host> {
  readonly folder: string;
  name(host: H): string;
  /** Runs a program in a host's namespace. Throws with its output if it fails. */
  inside(host: H, ...argv: string[]): Promise<string>;
  /** Runs a program in the inner namespace of a host's data plane, whose state folder has the host's name. */
  behindVeth(host: H, ...argv: string[]): Promise<string>;
  /** Starts a program in a host's namespace, with its own mount namespace for WireGuard's sockets. */
  start(host: H, ...argv: string[]): Child;
  /** Writes a file into the folder and returns its path. */
  file(name: string, text: string): Promise<string>;
  /** The kernel state that a data plane must restore. */
  kernelStateOf(host: H): Promise<string>;
  destroy(): Promise<void>;
}

export type Host = "client" | "a" | "b" | "server" | "twin" | "c";

/** Two directly connected hosts on a numbered network: 10.71.NUMBER.0/24 and fd71:NUMBER::/64. */
type Wire = readonly [left: Host, leftLink: string, right: Host, rightLink: string, net: number];

const HOSTS: readonly Host[] = ["client", "a", "b", "server"];
const WIRES: readonly Wire[] = [
  ["client", "c0", "a", "lan0", 1],
  ["a", "wan0", "b", "wan0", 2],
  ["b", "lan0", "server", "s0", 3],
];

export interface Child {
  readonly process: ChildProcess;
  output(): string;
  /** Resolves when the process has ended. */
  readonly ended: Promise<void>;
  waitFor(pattern: RegExp, limitMs?: number): Promise<string>;
  end(signal: NodeJS.Signals, limitMs?: number): Promise<void>;
}

/** client - a - b - server, IPv4 and IPv6; a and b do not forward by themselves. */
export const makeWorld = (): Promise<World> => makeWired(HOSTS, WIRES);

/** Adds twin - c - b. The twin and its LAN have the same addresses as the client and its LAN. */
export const makeCrossedWorld = (): Promise<World> =>
  makeWired([...HOSTS, "twin", "c"], [...WIRES, ["twin", "c0", "c", "lan0", 1], ["c", "wan0", "b", "wan1", 4]]);

/**
 * The server has two gateways, b and c, and host a has a separate link to each. The server has the same address behind
 * both: 10.71.9.2.
 */
export async function makeTwoExitWorld(): Promise<World> {
  const world = await makeWired(
    ["client", "a", "b", "c", "server"],
    [...WIRES, ["a", "wan1", "c", "wan0", 4], ["c", "lan0", "server", "s1", 5]],
  );
  await world.inside("server", "ip", "addr", "add", "10.71.9.2/32", "dev", "lo");
  for (const [host, address, link] of [
    ["b", "10.71.9.1", "s0"],
    ["c", "10.71.9.3", "s1"],
  ] as const) {
    await world.inside(host, "ip", "addr", "add", `${address}/24`, "dev", "lan0");
    await world.inside("server", "ip", "route", "add", address, "dev", link, "src", "10.71.9.2");
  }
  await useCubic(world, ["server"]);
  return world;
}

async function makeWired(hosts: readonly Host[], wires: readonly Wire[]): Promise<World> {
  const world = await makeHosts(hosts);
  try {
    await wire(world, hosts, wires);
    return world;
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

/** Creates a namespace for each host, without connecting the hosts. */
export async function makeHosts<H extends string>(hosts: readonly H[]): Promise<World<H>> {
  const suffix = randomBytes(3).toString("hex");
  const name = (host: H): string => `adp-${suffix}-${host}`;
  const children: Child[] = [];
  const folder = await mkdtemp(join(tmpdir(), "arctic-dataplane-"));
  const inside = async (host: H, ...argv: string[]): Promise<string> => {
    const { stdout } = await run("ip", ["netns", "exec", name(host), ...argv], { timeout: 60_000, maxBuffer: 1 << 26 });
    return stdout;
  };
  const world: World<H> = {
    folder,
    name,
    inside,
    behindVeth: (host, ...argv) => {
      const withSysfs = ["unshare", "-m", "sh", "-c", 'mount -t sysfs sysfs /sys; exec "$@"', "sh"];
      return inside(host, "nsenter", `--net=${folder}/${host}/namespace`, ...withSysfs, ...argv);
    },
    start: (host, ...argv) => {
      const mount = 'mkdir -p /run/wireguard; mount -t tmpfs tmpfs /run/wireguard; exec "$@"';
      const child = startChild("ip", ["netns", "exec", name(host), "unshare", "-m", "sh", "-c", mount, "sh", ...argv]);
      children.push(child);
      return child;
    },
    file: async (fileName, text) => {
      const path = join(folder, fileName);
      await writeFile(path, text);
      return path;
    },
    kernelStateOf: async (host) => {
      const parts = [
        await inside(host, "nft", "list", "tables"),
        await inside(host, "ip", "rule"),
        await inside(host, "ip", "-6", "rule"),
        await inside(host, "ip", "xfrm", "policy"),
        await inside(host, "ip", "-4", "route", "show", "table", "all"),
        await inside(host, "ip", "-6", "route", "show", "table", "all", "proto", "97"),
        (await inside(host, "ip", "-o", "link")).replace(/ state \w+| qdisc \w+/g, ""),
        await inside(
          host,
          "sh",
          "-c",
          "grep -H . /proc/sys/net/ipv4/conf/*/forwarding /proc/sys/net/ipv6/conf/*/*forwarding /proc/sys/net/ipv4/conf/*/arp_*",
        ),
      ];
      return parts.join("\n---\n");
    },
    destroy: async () => {
      const endings = Promise.allSettled(children.map((child) => child.end("SIGKILL")));
      for (const host of hosts) {
        // A remaining process would keep the namespace and its output open.
        for (const pid of await processesIn(name(host))) killIfThere(pid);
        await run("ip", ["netns", "del", name(host)]).catch(() => {});
      }
      await endings;
      await rm(folder, { recursive: true, force: true });
    },
  };
  try {
    // If the tests are interrupted, scripts/support/test-folder.mjs removes the hosts in this list.
    await world.file("namespaces", hosts.map(name).join("\n"));
    for (const host of hosts) await addNamespace(name(host));
  } catch (error) {
    await world.destroy();
    throw error;
  }
  return world;
}

export interface Finished {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Like `inside`, for a program that may fail. */
export function finishInside<H extends string>(world: World<H>, host: H, ...argv: string[]): Promise<Finished> {
  return run("ip", ["netns", "exec", world.name(host), ...argv], { timeout: 120_000, maxBuffer: 1 << 26 }).then(
    (output) => ({ code: 0, ...output }),
    ({ code, stdout, stderr, message }) => ({ code: Number(code) || 1, stdout, stderr: stderr || message }),
  );
}

function killIfThere(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}

/** Returns the reason why namespaces cannot be created here, or undefined if they can. */
export async function missingForWorld(): Promise<string | undefined> {
  if (process.getuid?.() !== 0) return "not root";
  for (const [program, ...args] of [
    ["nft", "--version"],
    ["ip", "-V"],
    ["wireguard-go", "--version"],
    ["setpriv", "--version"],
    ["sysctl", "--version"],
  ]) {
    const found = await run(program ?? "", args).then(
      () => true,
      () => false,
    );
    if (!found) return `${program} is not installed`;
  }
  const probe = `adp-probe-${randomBytes(3).toString("hex")}`;
  try {
    await run("ip", ["netns", "add", probe]);
    await run("ip", [
      "netns",
      "exec",
      probe,
      "sh",
      "-c",
      "ip link add v0 type veth peer name v1 && ip link add m0 link v0 type macvlan mode bridge && ip tuntap add dev t0 mode tun",
    ]);
    return undefined;
  } catch {
    return "no network namespaces with veth, macvlan and tun: they need CAP_SYS_ADMIN and CAP_NET_ADMIN";
  } finally {
    await run("ip", ["netns", "del", probe]).catch(() => {});
  }
}

async function wire(world: World, hosts: readonly Host[], wires: readonly Wire[]): Promise<void> {
  for (const host of hosts) {
    // The tests expect one refusal for each packet, but by default the kernel would suppress most refusals.
    await world.inside(
      host,
      "sh",
      "-c",
      "echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad; echo 0 > /proc/sys/net/ipv6/conf/all/accept_dad; echo 0 > /proc/sys/net/ipv4/icmp_ratelimit; echo 0 > /proc/sys/net/ipv6/icmp/ratelimit; ip link set lo up",
    );
  }
  for (const [left, leftLink, right, rightLink, net] of wires) {
    const one = [leftLink, "netns", world.name(left)];
    const other = [rightLink, "netns", world.name(right)];
    await run("ip", ["link", "add", ...one, "type", "veth", "peer", "name", ...other]);
    await address(world, left, leftLink, net, isClient(left) ? 2 : 1);
    await address(world, right, rightLink, net, isClient(left) ? 1 : 2);
  }
  // On the LANs the gateways are a and b.
  for (const client of hosts.filter(isClient)) {
    await world.inside(client, "ip", "route", "add", "default", "via", "10.71.1.1");
    await world.inside(client, "ip", "-6", "route", "add", "default", "via", "fd71:1::1");
  }
  await world.inside("server", "ip", "route", "add", "default", "via", "10.71.3.1");
  await world.inside("server", "ip", "-6", "route", "add", "default", "via", "fd71:3::1");
  await useCubic(world, [...hosts.filter(isClient), "server"]);
}

const isClient = (host: Host): boolean => host === "client" || host === "twin";

async function address(world: World, host: Host, link: string, net: number, number: number): Promise<void> {
  await world.inside(host, "ip", "link", "set", link, "up");
  await world.inside(host, "ip", "addr", "add", `10.71.${net}.${number}/24`, "dev", link);
  await world.inside(host, "ip", "addr", "add", `fd71:${net}::${number}/64`, "dev", link, "nodad");
}

const LAST_OUTPUT_MS = 2000;

export function startChild(command: string, args: string[]): Child {
  const child = spawn(command, args, { stdio: ["pipe", "pipe", "pipe"] });
  let text = "";
  const collect = (chunk: Buffer): void => {
    text += chunk.toString("utf8");
  };
  child.stdout.on("data", collect);
  child.stderr.on("data", collect);
  child.on("error", (error) => {
    text += error.message;
  });
  const ended = new Promise<void>((resolve) => child.on("close", () => resolve()));
  const hasEnded = (): boolean => child.exitCode !== null || child.signalCode !== null;
  return {
    process: child,
    output: () => text,
    ended,
    waitFor: async (pattern, limitMs = 100_000) => {
      const endsAt = performance.now() + limitMs;
      while (performance.now() < endsAt) {
        // A process's last output may arrive after its exit. A daemon that it has started may keep the pipes open.
        const isLastLook = hasEnded();
        if (isLastLook && text.search(pattern) < 0) await Promise.race([ended, sleep(LAST_OUTPUT_MS)]);
        const found = pattern.exec(text);
        if (found !== null) return found[0];
        if (isLastLook) break;
        await sleep(20);
      }
      throw new Error(
        `${pattern} did not appear; the process ${hasEnded() ? "has ended" : "goes on"} and said:\n${text}`,
      );
    },
    end: async (signal, limitMs = 60_000) => {
      if (hasEnded()) return;
      child.kill(signal);
      await Promise.race([ended, sleep(limitMs, undefined, { ref: false })]);
      if (!hasEnded()) {
        child.kill("SIGKILL");
        throw new Error(`the process did not end within ${limitMs} ms of ${signal}:\n${text}`);
      }
    },
  };
}
