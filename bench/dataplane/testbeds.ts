import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { DIVERT_CHAIN } from "@arctic/testkit/dataplanes/divert.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, service } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, makeWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { namespaceNamed, pidsOf } from "./load.ts";

/** Separate namespaces for each contender (client, a, b, server), so that they do not affect each other. */
export interface Testbed {
  readonly name: string;
  readonly world: World;
  /** The processes that relay. */
  relays(): number[];
  /** The bytes relayed in both directions according to the relay's own counters, if it has any. */
  carried(): Promise<number | undefined>;
  destroy(): Promise<void>;
}

export const SERVICE = "svc_01CX5ZZKBKACTAV9WEVGEMMVR1";
export const ECHO_PORT = 9_500;
export const program = (name: string): string => fileURLToPath(new URL(`./programs/${name}.ts`, import.meta.url));
/** The built program. Running the sources would take more memory. */
export const BUILT = fileURLToPath(new URL("../../packages/dataplane/dist/main.js", import.meta.url));
export const NODE = [process.execPath, "--conditions=arctic-source", "--no-warnings"] as const;

const CAPTURE = `table inet rival {
  ${DIVERT_CHAIN}
  chain intercept {
    type filter hook prerouting priority mangle; policy accept;
    meta mark 0x1 return
    fib daddr type local return
    iifname "lan0" meta nfproto ipv4 meta l4proto tcp tproxy ip to 127.0.0.1:8701 meta mark set 0x1 accept
    iifname "lan0" meta nfproto ipv6 meta l4proto tcp tproxy ip6 to [::1]:8701 meta mark set 0x1 accept
    iifname "lan0" meta l4proto tcp reject with tcp reset
  }
}`;

/** No relay: a and b forward packets. */
export async function directTestbed(): Promise<Testbed> {
  const world = await prepared(async (made) => {
    await serve(made);
    await forwarding(made, "a");
    await oneHop(made);
  });
  return testbedOf("direct", world, [], async () => undefined);
}

/** Two complete data planes. */
export async function arcticTestbed(
  workers: number,
  main: string = BUILT,
  flags: readonly string[] = [],
  wrapper: readonly string[] = [],
): Promise<Testbed & { readonly pair: Pair }> {
  const pair = await startPair(["--workers", String(workers), ...flags], main, wrapper);
  const { world } = pair;
  await serve(world);
  const routes = [{ route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "10.71.3.0/24" }];
  await pair.apply(
    [service(SERVICE, "entry", PEER_B, { routes, fully_transparent: true })],
    [service(SERVICE, "exit", PEER_A, { routes, fully_transparent: true })],
  );
  await pair.active("a");
  const testbed = testbedOf("arctic", world, [/pegasus-worker/], async () => {
    const { pegasus } = await pair.service("a", SERVICE);
    return pegasus.bytes_in + pegasus.bytes_out;
  });
  return { ...testbed, pair, destroy: () => pair.destroy() };
}

/** The relay engine alone on a. b forwards packets. */
export async function engineTestbed(): Promise<Testbed> {
  let relay: Child | undefined;
  const world = await capturedWorld(async (made) => {
    await oneHop(made);
    relay = made.start("a", ...NODE, program("one-hop"));
    await relay.waitFor(/listening/);
  });
  return testbedOf("engine", world, [/one-hop/], async () => {
    relay?.process.stdin?.write("count\n");
    await sleep(100);
    return Number(/carried (\d+)\n$/.exec(relay?.output() ?? "")?.[1]);
  });
}

/** HAProxy on a, with TPROXY and the client's address. b forwards packets. */
export async function haproxyOneHop(tuned: boolean): Promise<Testbed> {
  const world = await capturedWorld(async (made) => {
    await oneHop(made);
    await haproxy(made, "a", tuned ? ["tune.bufsize 262144"] : [], [
      "frontend in",
      "  bind 127.0.0.1:8701 transparent",
      "  bind [::1]:8701 transparent",
      "  default_backend out",
      "backend out",
      ...(tuned ? ["  option splice-auto"] : []),
      "  source 0.0.0.0 usesrc clientip",
      "  server original 0.0.0.0:0",
    ]);
  });
  return testbedOf(tuned ? "HAProxy, tuned" : "HAProxy", world, [/^haproxy/], async () => undefined);
}

/** Two HAProxies with mutual TLS 1.3 between them. The server sees b's address. */
export async function haproxyPair(): Promise<Testbed> {
  const world = await capturedWorld(async (made) => {
    await certificates(made);
    const mutual = (own: string, other: string) =>
      `crt ${made.folder}/${own}.pem ca-file ${made.folder}/${other}.crt verify required ssl-min-ver TLSv1.3 ciphersuites TLS_AES_128_GCM_SHA256`;
    await haproxy(
      made,
      "b",
      [],
      [
        "frontend in",
        `  bind 10.71.2.2:61000 ssl ${mutual("b", "a")} accept-proxy`,
        "  default_backend out",
        "backend out",
        "  server original 0.0.0.0:0",
      ],
    );
    await haproxy(
      made,
      "a",
      [],
      [
        "frontend in",
        "  bind 127.0.0.1:8701 transparent",
        "  default_backend out",
        "backend out",
        `  server peer 10.71.2.2:61000 ssl ${mutual("a", "b")} send-proxy-v2`,
      ],
    );
  });
  return testbedOf("HAProxy pair", world, [/^haproxy/], async () => undefined);
}

/** Node.js with a TLS connection for every TCP connection. */
export async function tlsPerConnection(): Promise<Testbed> {
  const world = await capturedWorld(async (made) => {
    await certificates(made);
    const script = program("tls-per-connection");
    await made.start("b", ...NODE, script, "exit", made.folder, "10.71.3.2", String(ECHO_PORT)).waitFor(/listening/);
    await made.start("a", ...NODE, script, "entry", made.folder, "10.71.2.2").waitFor(/listening/);
  });
  return testbedOf("TLS per connection", world, [/tls-per-connection/], async () => undefined);
}

/** Prepares a world, and destroys it if the preparation fails. */
export async function prepared(prepare: (world: World) => Promise<void>): Promise<World> {
  const world = await makeWorld();
  try {
    await prepare(world);
    return world;
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

/** Widens the ephemeral port range for short connections, and starts the servers. */
export async function serve(world: World): Promise<void> {
  for (const host of ["client", "a", "b", "server"] as const) {
    await world.inside(host, "sysctl", "-qw", "net.ipv4.ip_local_port_range=1024 60000", "net.ipv4.tcp_tw_reuse=1");
  }
  await world.start("server", "iperf3", "-s", "--forceflush").waitFor(/listening/);
  await world.start("server", ...NODE, program("traffic"), "echo", String(ECHO_PORT)).waitFor(/listening/);
}

/** Adds the baseline's TPROXY rules on a. `prepare` starts the baseline. */
function capturedWorld(prepare: (world: World) => Promise<void>): Promise<World> {
  return prepared(async (world) => {
    await serve(world);
    await loadRules(world, "a", CAPTURE);
    await tproxyRoutes(world, "a");
    await prepare(world);
  });
}

async function oneHop(world: World): Promise<void> {
  await forwarding(world, "b");
  await world.inside("a", "ip", "route", "add", "10.71.3.0/24", "via", "10.71.2.2");
  await world.inside("b", "ip", "route", "add", "10.71.1.0/24", "via", "10.71.2.1");
}

async function tproxyRoutes(world: World, host: "a" | "b"): Promise<void> {
  for (const family of ["-4", "-6"]) {
    await world.inside(host, "ip", family, "rule", "add", "fwmark", "0x1", "lookup", "100", "priority", "100");
    await world.inside(host, "ip", family, "route", "add", "local", "default", "dev", "lo", "table", "100");
  }
}

export async function forwarding(world: World, host: "a" | "b"): Promise<void> {
  await world.inside(host, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1");
}

async function loadRules(world: World, host: "a" | "b" | "client" | "server", rules: string): Promise<void> {
  writeFileSync(`${world.folder}/${host}.nft`, `${rules}\n`);
  await world.inside(host, "nft", "-f", `${world.folder}/${host}.nft`);
}

async function haproxy(world: World, host: "a" | "b", global: string[], rest: string[]): Promise<void> {
  const path = `${world.folder}/${host}.cfg`;
  const defaults = ["defaults", "  mode tcp", "  timeout connect 5s", "  timeout client 1h", "  timeout server 1h"];
  const lines = ["global", "  maxconn 4000", "  nbthread 1", ...global.map((one) => `  ${one}`), ...defaults, ...rest];
  writeFileSync(path, `${lines.join("\n")}\n`);
  await world.inside(host, "haproxy", "-c", "-f", path);
  const child = world.start(host, "haproxy", "-db", "-f", path);
  for (let waited = 0; pidsOf(namespaceNamed(world.name(host)), /^haproxy/).length === 0; waited += 50) {
    if (waited > 5_000) throw new Error(`HAProxy did not start: ${child.output()}`);
    await sleep(50);
  }
  await sleep(300);
}

async function certificates(world: World): Promise<void> {
  mkdirSync(world.folder, { recursive: true });
  const run = promisify(execFile);
  for (const name of ["a", "b"]) {
    const key = `${world.folder}/${name}.key`;
    const crt = `${world.folder}/${name}.crt`;
    await run("openssl", [
      "req",
      "-x509",
      "-newkey",
      "ec",
      "-pkeyopt",
      "ec_paramgen_curve:P-256",
      "-nodes",
      "-days",
      "2",
      "-subj",
      `/CN=${name}`,
      "-keyout",
      key,
      "-out",
      crt,
    ]);
    await run("sh", ["-c", `cat "${crt}" "${key}" > "${world.folder}/${name}.pem"`]);
  }
}

export function testbedOf(name: string, world: World, relays: readonly RegExp[], carried: Testbed["carried"]): Testbed {
  return {
    name,
    world,
    relays: () =>
      (["a", "b"] as const).flatMap((host) =>
        relays.flatMap((pattern) => pidsOf(namespaceNamed(world.name(host)), pattern)),
      ),
    carried,
    destroy: () => world.destroy(),
  };
}

/** The namespaces of a world, by their names in /proc. */
export function namespacesOf(testbed: Testbed): string[] {
  return (["client", "a", "b", "server"] as const).map((host) => namespaceNamed(testbed.world.name(host)));
}

/** Registers a testbed that is starting, so that it is destroyed at the end. */
export type Open = <C extends Pick<Testbed, "destroy">>(testbed: Promise<C>) => Promise<C>;

/** Opens testbeds on demand and destroys them all at the end, even after a signal. */
export async function withTestbeds<T>(use: (open: Open) => Promise<T>): Promise<T> {
  const opening: Promise<Pick<Testbed, "destroy">>[] = [];
  const destroy = async (): Promise<void> => {
    // After a signal, `use` may open more testbeds during the clean-up.
    for (const testbed of opening) await (await testbed.catch(() => undefined))?.destroy();
  };
  return withCleanup(destroy, () =>
    use((testbed) => {
      opening.push(testbed);
      return testbed;
    }),
  );
}
