import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { baseEnvironment } from "@arctic/testkit/base/programs.ts";
import { launcher } from "@arctic/testkit/cli/arctic.ts";
import { WarmCli } from "@arctic/testkit/cli/warm-cli.ts";
import { useCubic } from "@arctic/testkit/hosts/congestion-control.ts";
import { makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { placesOf, type Site } from "@arctic/testkit/layouts/layouts.ts";
import { wireSites } from "@arctic/testkit/layouts/wiring.ts";
import { PUBLIC_RESOLVER, prepareSpareMachines, SPARE_MACHINES } from "./spare-machines.ts";

/**
 * The machines of the manual. Each has its own network, host name, /etc, /run and /var/lib, so commands
 * run as they are written.
 *
 *     client ── site-a ──┬── site-b ── server      uplinks: 203.0.113.1 to 3
 *     laptop ────────────┴── site-c ── printer     LANs: 192.168.1.0/24 to 192.168.3.0/24
 */

const LANS = { "site-a": "client", "site-b": "server", "site-c": "printer" } as const;
const UPLINKS = { "site-a": 1, "site-b": 2, "site-c": 3, "new-host": 4, laptop: 9, phone: 10 } as const;
const MACHINES = ["internet", ...Object.values(LANS), ...Object.keys(UPLINKS)];
const BRANCHES = ["site-b", "site-c", "new-host"];
const routerOf = (branch: string): string => `${branch}-nat`;
const GATEWAYS = [...Object.keys(LANS), "new-host"];
/** An `arctic` command in which a shell would only split the words. */
const PLAIN_COMMAND = /^arctic( +[\w./:,=@-]+)+$/;
const HOME = "/run/root";

/**
 * wg-quick sets resolvers through this program. Debian's resolvconf packages would also take over resolv.conf on the
 * host that runs the tests.
 */
const RESOLVCONF = `#!/bin/sh
[ -e /run/resolv.conf ] || cp /etc/resolv.conf /run/resolv.conf
rm -f /etc/resolv.conf
if [ "$1" = -a ]; then cat >/etc/resolv.conf; else mv /run/resolv.conf /etc/resolv.conf; fi
`;

const READY_EVENTS = { "arctic-dataplane": "dataplane_started", "arctic-agent": "agent.listening" };

/** Starts and stops a program as its unit does, with the variables in /etc/default. */
const SYSTEMCTL = `#!/bin/bash
[ -e /run/$2.pid ] || exit 1
if [ "$1" != start ]; then
  pid=$(cat /run/$2.pid)
  kill $pid
  while grep -qs '^State:.[^Z]' /proc/$pid/status; do sleep 0.1; done
fi
[ "$1" != stop ] || exit 0
set -a
[ ! -e /etc/default/$2 ] || . /etc/default/$2
: >/run/$2.log
${startScript("$2", `-e ${Object.values(READY_EVENTS).join(" -e ")}`)}
`;

/** Returns a script that starts a program, and ends when the program has logged `isReady`. */
export function startScript(program: string, isReady: string): string {
  const log = `/run/${program}.log`;
  return `${program} >${log} 2>&1 & echo $! >/run/${program}.pid
until grep -qs ${isReady} ${log}; do kill -0 $! || { cat ${log}; exit 1; }; sleep 0.1; done`;
}

/**
 * With "nat", each host but site-a is behind a NAT router of its own, and all have the same private address. With
 * "branch", site-a's operator also moves to site-b after the first page. With "cloud", only site-b is behind NAT, because
 * the page builds a VPC from the other hosts. "spare-machines" has other machines: see spare-machines.ts.
 */
const BEHIND_NAT = { public: [], nat: BRANCHES, branch: BRANCHES, cloud: ["site-b"] };
export type Layout = keyof typeof BEHIND_NAT | "spare-machines";

/**
 * From now on, `arctic` on site-a keeps its files, but runs in site-b's network and calls site-b's agent. If the operator
 * loses the configuration, commands run on site-a again.
 */
export async function moveOperatorToBranch(sites: Sites): Promise<void> {
  const pid = (await sites.run("site-b", "cat /run/init.pid")).output.trim();
  const wrapper = `#!/bin/sh
    grep -qs site-b ~/.config/arctic/config.yaml || exec /run/arctic-cli "$@"
    exec nsenter --target ${pid} --net /run/arctic-cli "$@"`;
  const { code, output } = await sites.run(
    "site-a",
    `set -e; arctic cache refresh; arctic config set default_peer site-b
    if [ ! -e /run/at-branch ]; then
      cp "$(command -v arctic)" /run/arctic-cli; echo '${wrapper}' >/run/at-branch; chmod +x /run/at-branch
      mount --bind /run/at-branch "$(command -v arctic)"
    fi
    arctic status | grep 'as seen from site-b'`,
  );
  if (code !== 0) throw new Error(`the operator cannot work through site-b:\n${output}`);
}

export interface Ran {
  readonly code: number;
  /** Standard output and standard error. */
  readonly output: string;
}

export interface Sites {
  readonly world: World<string>;
  /** Runs a command line as root, in a new shell. A machine boots when it is first used. */
  runInShell(machine: string, line: string): Promise<Ran>;
  /** Like `runInShell`, but a process that keeps the CLI loaded runs an `arctic` command that needs no shell. */
  run(machine: string, line: string): Promise<Ran>;
  /** Returns the path of a script that runs a program on a machine, with the caller's arguments and pipes. */
  programOn(machine: string, program: string): Promise<string>;
  destroy(): Promise<void>;
}

/** @param layout a layout of the manual, or sites of the test kit */
export function makeSites(layout: Layout | readonly Site[] = "public"): Promise<Sites> {
  if (typeof layout !== "string") return makeLayouts(layout);
  if (layout === "spare-machines") return makeLayouts(SPARE_MACHINES, prepareSpareMachines);
  const hidden = BEHIND_NAT[layout];
  return makeMachines([...MACHINES, ...hidden.map(routerOf)], GATEWAYS, (world) => wire(world, hidden));
}

type Connect = (world: World<string>) => Promise<void>;

function makeLayouts(sites: readonly Site[], prepare?: Connect): Promise<Sites> {
  const gateways = sites.map(({ gateway }) => gateway.name);
  return makeMachines(placesOf(sites), gateways, async (world) => {
    await wireSites(world, sites);
    await prepare?.(world);
  });
}

async function makeMachines(machines: string[], gateways: readonly string[], connect: Connect): Promise<Sites> {
  const world = await makeHosts(machines);
  const bootedByMachine = new Map<string, Promise<Booted>>();
  const booted = async (machine: string): Promise<Booted> => {
    if (!machines.includes(machine)) throw new Error(`there is no machine ${machine}, only ${machines.join(", ")}`);
    const booting = bootedByMachine.get(machine) ?? boot(world, machine, gateways.includes(machine));
    bootedByMachine.set(machine, booting);
    return booting;
  };
  const runInShell: Sites["runInShell"] = async (machine, line) => (await booted(machine)).shell(line);
  const run: Sites["run"] = async (machine, line) =>
    PLAIN_COMMAND.test(line) ? (await booted(machine)).arctic(line.split(/ +/).slice(1)) : runInShell(machine, line);
  const programOn = async (machine: string, program: string): Promise<string> => {
    const pid = (await run(machine, "cat /run/init.pid")).output.trim();
    const path = `${world.folder}/${machine}-${basename(program)}`;
    const script = `#!/bin/sh\nexec nsenter --target ${pid} --mount --net --uts '${program}' "$@"\n`;
    writeFileSync(path, script, { mode: 0o755 });
    return path;
  };
  try {
    mkdirSync(`${world.folder}/bin`);
    for (const name of ["arctic", "arctic-agent", "arctic-dataplane"] as const) launcher(`${world.folder}/bin`, name);
    writeFileSync(`${world.folder}/bin/resolvconf`, RESOLVCONF, { mode: 0o755 });
    writeFileSync(`${world.folder}/bin/systemctl`, SYSTEMCTL, { mode: 0o755 });
    await connect(world);
  } catch (error) {
    await world.destroy();
    throw error;
  }
  return { world, run, runInShell, programOn, destroy: world.destroy };
}

async function wire(world: World<string>, hidden: readonly string[]): Promise<void> {
  const shell = (machine: string, script: string) => world.inside(machine, "sh", "-ec", `ip link set lo up; ${script}`);
  const cable = (link: string, machine: string, end: string) =>
    `ip link add ${link} up type veth peer name ${end} netns ${world.name(machine)}`;
  const connect = (link: string, address: string, gateway: string) =>
    `ip link set ${link} up; ip address add ${address}/24 dev ${link}; ip route add default via ${gateway}`;
  await shell("internet", "ip link add br0 up type bridge; ip address add 203.0.113.254/24 dev br0");
  for (const [machine, number] of Object.entries(UPLINKS)) {
    const edge = hidden.includes(machine) ? routerOf(machine) : machine;
    await shell("internet", `${cable(machine, edge, "wan0")}; ip link set ${machine} master br0`);
    await shell(edge, connect("wan0", `203.0.113.${number}`, "203.0.113.254"));
    if (edge === machine) continue;
    await shell(
      edge,
      `${cable("lan0", machine, "wan0")}; ip address add 192.168.178.1/24 dev lan0; sysctl -qw net.ipv4.ip_forward=1
      nft 'add table ip nat; add chain ip nat out { type nat hook postrouting priority srcnat; }; add rule ip nat out oifname wan0 masquerade'`,
    );
    await shell(machine, connect("wan0", "192.168.178.2", "192.168.178.1"));
  }
  for (const [index, [gateway, machine]] of Object.entries(LANS).entries()) {
    const lan = `192.168.${index + 1}`;
    const forward = "sysctl -qw net.ipv4.ip_forward=1";
    await shell(gateway, `${cable("lan0", machine, "eth0")}; ip address add ${lan}.1/24 dev lan0; ${forward}`);
    await shell(machine, connect("eth0", `${lan}.10`, `${lan}.1`));
  }
  await useCubic(world, [...Object.values(LANS), "laptop"]);
  await world.file("index.html", "Hello from site B\n");
  world.start("server", "busybox", "httpd", "-f", "-h", world.folder);
}

interface Booted {
  shell(line: string): Promise<Ran>;
  arctic(args: readonly string[]): Promise<Ran>;
}

const PRIVATE_FILES = `mount -t tmpfs tmpfs /run
for dir in /etc /var/lib; do
  mkdir -p /run/upper$dir /run/work$dir
  mount -t overlay -o lowerdir=$dir,upperdir=/run/upper$dir,workdir=/run/work$dir overlay $dir
  mkdir -p $dir/arctic
  mount -t tmpfs -o mode=755 tmpfs $dir/arctic
done
mkdir /run/arctic ${HOME}`;

async function boot(world: World<string>, machine: string, runsArctic: boolean): Promise<Booted> {
  const script = `${PRIVATE_FILES}; rm -f /etc/resolv.conf; echo nameserver ${PUBLIC_RESOLVER} >/etc/resolv.conf
    hostname ${machine}; echo $$ >/run/init.pid; echo booted; exec sleep infinity`;
  const init = world.start(machine, "unshare", "--uts", "sh", "-ec", script);
  await init.waitFor(/booted/);
  const env = { ...baseEnvironment(), PATH: `${world.folder}/bin:${process.env.PATH}`, HOME };
  const enter = ["--target", String(init.process.pid), "--mount", "--net", "--uts", "bash", "-c"];
  const ranOf = (code: number, output: string): Ran => ({ code, output: output.replaceAll(HOME, "/root") });
  const shell: Booted["shell"] = (line) =>
    new Promise((resolve) => {
      const argv = [...enter, `exec 2>&1 </dev/null; cd; ${line}`];
      execFile("nsenter", argv, { env, timeout: 100_000 }, (error, stdout) =>
        resolve(ranOf(error === null ? 0 : Number(error.code ?? -1), stdout)),
      );
    });
  const cli = new WarmCli(["nsenter", ...enter, `cd ${HOME}; exec "$@"`, "bash"]);
  const arctic: Booted["arctic"] = async (args) => {
    const { code, output } = await cli.run(args, env);
    return ranOf(code ?? -1, output);
  };
  if (!runsArctic) return { shell, arctic };
  for (const [program, isReady] of Object.entries(READY_EVENTS)) {
    const { code, output } = await shell(startScript(program, isReady));
    if (code !== 0) throw new Error(`${program} did not start on ${machine}:\n${output}`);
  }
  return { shell, arctic };
}
