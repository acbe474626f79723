import { spawn } from "node:child_process";
import { existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LINUX_DEFAULTS } from "@arctic/testkit/hosts/namespaces.ts";
import { must, run, until } from "./command.ts";
import { addressOf, type Backend, numberOf } from "./host.ts";
import { ensureImage, LAB_FOLDER } from "./image.ts";
import { BRIDGE, GATEWAY, inNetwork } from "./network.ts";
import { DEFAULTS_FILE } from "./site.ts";

/** Hosts as systemd-nspawn containers. They start within seconds and share this machine's kernel. */
export const container: Backend = { hasOwnKernel: false, slowness: 1, start, isUp, run: runOn, stop, hosts };

const FOLDER = join(LAB_FOLDER, "containers");
const machine = (host: string): string => `arctic-lab-${host}`;

function hosts(): string[] {
  return existsSync(FOLDER) ? readdirSync(FOLDER) : [];
}

async function start(host: string): Promise<void> {
  const root = join(FOLDER, host, "root");
  if (!existsSync(root)) await makeDisk(host, root);
  const groups = cgroups().map((folder) => join(folder, machine(host)));
  for (const group of groups) mkdirSync(group, { recursive: true });
  // Map each host's root to its own unprivileged user of this machine.
  const firstUser = 0x3b9b0000 + numberOf(host) * 0x10000;
  const nspawn = [
    "systemd-nspawn",
    "--quiet",
    "--boot",
    `--directory=${root}`,
    `--machine=${machine(host)}`,
    "--register=no",
    "--keep-unit",
    "--console=read-only",
    `--network-bridge=${BRIDGE}`,
    `--private-users=${firstUser}:65536`,
    "--private-users-ownership=chown",
    // wireguard-go needs the TUN device.
    `--bind=${join(FOLDER, host, "tun")}:/dev/net/tun`,
  ];
  // The host's systemd may manage all cgroups below the cgroup in which it starts.
  const enterGroups =
    'for group; do shift; [ "$group" = -- ] && break; echo $$ >"$group/cgroup.procs"; done; exec "$@"';
  const consolePath = join(FOLDER, host, "console");
  const console = openSync(consolePath, "a");
  const child = spawn("nsenter", inNetwork(["sh", "-c", enterGroups, "sh", ...groups, "--", ...nspawn]), {
    detached: true,
    stdio: ["ignore", console, console],
    env: { ...process.env, SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: "1" },
  });
  child.unref();
  writeFileSync(join(FOLDER, host, "pid"), String(child.pid));
  await until(`container ${host} starts`, 60, async () => {
    if (child.exitCode !== null) throw new Error(`container ${host} ended (${child.exitCode}): see ${consolePath}`);
    return initOf(host);
  });
}

async function makeDisk(host: string, root: string): Promise<void> {
  const image = await ensureImage("container");
  mkdirSync(join(FOLDER, host), { recursive: true });
  await must("cp", ["-a", "--reflink=auto", image, root]);
  writeFileSync(join(root, "etc/hostname"), `${host}\n`);
  writeFileSync(
    join(root, "etc/systemd/network/10-lab.network"),
    `[Match]\nName=host0\n[Network]\nAddress=${addressOf(host)}/24\nGateway=${GATEWAY}\n`,
  );
  writeFileSync(join(root, DEFAULTS_FILE), `${LINUX_DEFAULTS.join("\n")}\n`);
  await must("mknod", ["-m", "666", join(FOLDER, host, "tun"), "c", "10", "200"]);
}

/**
 * Returns the mount points of the cgroup hierarchies that systemd needs: the unified hierarchy and, if present,
 * `name=systemd`.
 */
function cgroups(): string[] {
  return readFileSync("/proc/mounts", "utf8")
    .split("\n")
    .map((line) => line.split(" "))
    .filter(([, , type, options]) => type === "cgroup2" || options?.includes("name=systemd"))
    .map(([, folder = ""]) => folder);
}

function pidOf(host: string): number | undefined {
  try {
    const pid = Number(readFileSync(join(FOLDER, host, "pid"), "utf8"));
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(machine(host)) ? pid : undefined;
  } catch {
    return undefined;
  }
}

function isUp(host: string): boolean {
  return pidOf(host) !== undefined;
}

/** The pid of the host's systemd on this machine. Undefined if the host is not running. */
async function initOf(host: string): Promise<string | undefined> {
  const pid = pidOf(host);
  if (pid === undefined) return undefined;
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8");
  return children.trim().split(" ")[0] || undefined;
}

async function runOn(host: string, line: string, options = {}) {
  const init = await initOf(host);
  if (init === undefined) return { code: 255, output: `host ${host} is not running` };
  const environment = ["-i", "HOME=/root", "TERM=dumb", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"];
  return run("nsenter", ["--target", init, "--all", "--", "env", ...environment, "sh", "-c", `cd; ${line}`], options);
}

async function stop(host: string): Promise<void> {
  const pid = pidOf(host);
  if (pid !== undefined) {
    await until(`container ${host} ends`, 60, async () => {
      // The first SIGTERM asks for a shutdown, the second ends the container at once.
      if (isUp(host)) process.kill(pid, "SIGTERM");
      return isUp(host) ? undefined : true;
    });
  }
  for (const group of cgroups())
    await run("find", [join(group, machine(host)), "-depth", "-type", "d", "-exec", "rmdir", "{}", ";"]);
  rmSync(join(FOLDER, host), { recursive: true, force: true });
}
