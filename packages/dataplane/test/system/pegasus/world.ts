import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { DIVERT_CHAIN } from "@arctic/testkit/dataplanes/divert.ts";
import { type World as Hosts, makeWorld, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import type { PegasusCounters, PegasusPlan } from "../../../src/pegasus/contract.ts";

/**
 * Four network namespaces in a row, client - A - B - server, with IPv4 and IPv6. Pegasus runs on A and B. The rules
 * are written by hand: TPROXY on A, and the return path of transparent sockets on B.
 */

export const CAPTURE_PORT = 8701;
export const INTERFACE_CAPTURE_PORT = 8702;
export const LINK_PORT = 61000;

export const ADDRESSES = {
  client: { 4: "10.71.1.2", 6: "fd71:1::2" },
  a: { 4: "10.71.2.1", 6: "fd71:2::1" },
  b: { 4: "10.71.2.2", 6: "fd71:2::2" },
  server: { 4: "10.71.3.2", 6: "fd71:3::2" },
} as const;

export type Place = "client" | "a" | "b" | "server";

export interface World {
  readonly namespaces: Readonly<Record<Place, string>>;
  /**
   * Runs a script in the namespace and connects to it over IPC. The script is a path, or a file name in this folder.
   */
  spawn(place: Place, script: string, args?: readonly string[]): ChildProcess;
  remove(): Promise<void>;
}

/** The reason why these tests cannot run here; undefined if they can. */
export async function missingCapability(): Promise<string | undefined> {
  const missing = await missingForWorld();
  if (missing !== undefined) return missing;
  try {
    execFileSync("unshare", ["--net", "nft", PROBE_RULES], { stdio: "ignore", timeout: 60_000 });
    return undefined;
  } catch {
    return "needs nft with tproxy";
  }
}

export async function createWorld(): Promise<World> {
  const hosts = await makeWorld();
  try {
    await configure(hosts);
  } catch (error) {
    await hosts.destroy();
    throw error;
  }
  const { name } = hosts;
  const namespaces = { client: name("client"), a: name("a"), b: name("b"), server: name("server") };
  return {
    namespaces,
    spawn: (place, script, args = []) => {
      const file = fileURLToPath(new URL(script, import.meta.url));
      const node = [process.execPath, "--conditions=arctic-source", "--no-warnings", file, ...args];
      return spawn("ip", ["netns", "exec", namespaces[place], ...node], {
        stdio: ["ignore", "inherit", "inherit", "ipc"],
        serialization: "advanced",
      });
    },
    remove: hosts.destroy,
  };
}

/** A Pegasus in a namespace, controlled over IPC. */
export interface RemotePegasus {
  readonly tlsFingerprint: string;
  readonly pid: number;
  apply(plan: PegasusPlan): Promise<void>;
  counters(): Promise<PegasusCounters>;
  stop(drainMs: number): Promise<void>;
}

export async function startRemotePegasus(
  world: World,
  place: Place,
  options: { program: string; stateDir: string; workers: number },
): Promise<RemotePegasus> {
  const child = world.spawn(place, options.program, [options.stateDir, String(options.workers)]);
  const call = callerOf(child);
  const { tlsFingerprint } = (await call("start")) as { tlsFingerprint: string };
  return {
    tlsFingerprint,
    pid: child.pid ?? 0,
    apply: async (plan) => void (await call("apply", plan)),
    counters: async () => (await call("counters")) as PegasusCounters,
    stop: async (drainMs) => void (await call("stop", drainMs)),
  };
}

/** Makes calls over IPC. A request is `{id, name, value}`, and the reply is `{id, value}` or `{id, error}`. */
export function callerOf(child: ChildProcess): (name: string, value?: unknown) => Promise<unknown> {
  let lastId = 0;
  const answersById = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
  child.on("message", (message: { id: number; value?: unknown; error?: string }) => {
    const answer = answersById.get(message.id);
    answersById.delete(message.id);
    if (message.error === undefined) answer?.resolve(message.value);
    else answer?.reject(new Error(message.error));
  });
  child.on("exit", (code, signal) => {
    for (const { reject } of answersById.values()) reject(new Error(`it exited: ${code ?? signal}`));
  });
  return (name, value) =>
    new Promise((resolve, reject) => {
      lastId += 1;
      const timer = setTimeout(() => reject(new Error(`${name} took over 60 s`)), 60_000);
      const done = () => clearTimeout(timer);
      answersById.set(lastId, {
        resolve: (given) => {
          done();
          resolve(given);
        },
        reject: (error) => {
          done();
          reject(error);
        },
      });
      child.send({ id: lastId, name, value }, (error) => {
        if (error !== null) answersById.get(lastId)?.reject(error);
      });
    });
}

/** A has no route to the server's network, so only Pegasus can have carried data that arrives there. */
async function configure(hosts: Hosts): Promise<void> {
  const shell = (place: Place, ...lines: string[]) => hosts.inside(place, "sh", "-ec", lines.join("\n"));
  // In production, the data plane sets `tcp_migrate_req`.
  const tcp = "sysctl -qw net.ipv4.tcp_congestion_control=reno net.ipv4.tcp_migrate_req=1";
  const gateway = `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    for family in -4 -6; do
      ip $family rule add fwmark 0x1 lookup 100 priority 100
      ip $family route add local default dev lo table 100
    done`;
  await shell("client", tcp);
  await shell("a", tcp, gateway, `nft '${CAPTURE_RULES}'`);
  await shell("b", tcp, gateway, `nft '${RETURN_RULES}'`);
  await shell("server", tcp, "ip addr add 10.71.3.64/24 dev s0", "ip addr add 10.71.3.200/24 dev s0");
}

const PROBE_RULES = `table inet probe {
  chain probe {
    type filter hook prerouting priority mangle; policy accept;
    meta l4proto tcp tproxy ip to :1
  }
}`;

/** Port 9100 represents a service's own interface: connections to it are captured to that service's port. */
const CAPTURE_RULES = `table inet pegasus {
  ${DIVERT_CHAIN}
  chain intercept {
    type filter hook prerouting priority mangle; policy accept;
    meta mark 0x1 return
    fib daddr type local return
    iifname "lan0" tcp dport 9100 meta nfproto ipv4 tproxy ip to 127.0.0.1:${INTERFACE_CAPTURE_PORT} meta mark set 0x1 accept
    iifname "lan0" meta nfproto ipv4 meta l4proto tcp tproxy ip to 127.0.0.1:${CAPTURE_PORT} meta mark set 0x1 accept
    iifname "lan0" meta nfproto ipv6 meta l4proto tcp tproxy ip6 to [::1]:${CAPTURE_PORT} meta mark set 0x1 accept
    iifname "lan0" meta l4proto tcp reject with tcp reset
  }
}`;

const RETURN_RULES = `table inet pegasus {
  chain divert {
    type filter hook prerouting priority mangle - 1; policy accept;
    meta l4proto tcp socket transparent 1 meta mark set 0x1 accept
  }
}`;
