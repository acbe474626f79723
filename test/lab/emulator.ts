import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { must, type RunOptions, run, until } from "./command.ts";
import { addressOf, type Backend, numberOf } from "./host.ts";
import { type Additions, ensureImage, LAB_FOLDER } from "./image.ts";
import { BRIDGE, GATEWAY, inNetwork, net } from "./network.ts";

/** A kind of virtual machine. */
export interface Machine extends Additions {
  /** Machines with the same name share a disk image. */
  readonly name: string;
  readonly kernelOptions?: string;
  /** Makes the final changes to the image's folder. */
  readonly finish?: (root: string) => Promise<unknown>;
}

export const DEBIAN: Machine = { name: "emulator", architecture: "amd64", packages: ["linux-image-cloud-amd64"] };

/** Hosts in QEMU. They boot Debian's own kernel, which has WireGuard, but emulation is slow. */
export function emulatorOf(kind: Machine): Backend {
  const startKind = (host: string, options = "") => start(kind, host, `${kind.kernelOptions ?? ""} ${options}`);
  return { hasOwnKernel: true, slowness: 8, start: startKind, isUp, run: runOn, stop, hosts };
}

export const emulator: Backend = emulatorOf(DEBIAN);

/** Pointer authentication on the newest CPU model is slow to emulate. */
const ARM_PROCESSOR = "cortex-a72";

const BOARDS = {
  amd64: { qemu: ["qemu-system-x86_64", "-M", "q35", "-cpu", "max"], console: "ttyS0" },
  arm64: { qemu: ["qemu-system-aarch64", "-M", "virt", "-cpu", ARM_PROCESSOR], console: "ttyAMA0" },
} as const;

const FOLDER = join(LAB_FOLDER, "emulators");
const KEY = join(LAB_FOLDER, "key");
const machine = (host: string): string => `arctic-lab-vm-${host}`;
const pidFile = (host: string): string => join(FOLDER, host, "pid");

function hosts(): string[] {
  return existsSync(FOLDER) ? readdirSync(FOLDER) : [];
}

async function start(kind: Machine, host: string, kernelOptions: string): Promise<void> {
  const image = await ensureDisk(kind);
  const board = BOARDS[kind.architecture ?? "amd64"];
  const ownDisk = join(FOLDER, host, "disk");
  mkdirSync(join(FOLDER, host), { recursive: true });
  if (!existsSync(ownDisk)) {
    await must("qemu-img", ["create", "-q", "-f", "qcow2", "-F", "raw", "-b", `${image}.disk`, ownDisk]);
    await must("chown", ["nobody", ownDisk]);
    await run("nsenter", inNetwork(["ip", "tuntap", "add", `tap-${host}`, "mode", "tap"]));
    await net(`ip link set tap-${host} master ${BRIDGE} up`);
  }
  const boot = [
    "root=/dev/vda",
    "rw",
    `console=${board.console}`,
    "net.ifnames=0",
    `systemd.hostname=${host}`,
    `ip=${addressOf(host)}::${GATEWAY}:255.255.255.0::eth0:off`,
    kernelOptions,
  ];
  const qemu = [
    ...board.qemu,
    "-name",
    machine(host),
    "-accel",
    "tcg,tb-size=512",
    // With two emulated CPUs, the kernel can panic (int3) while it patches its own code.
    "-smp",
    "1",
    "-m",
    "1024",
    "-nodefaults",
    "-display",
    "none",
    // QEMU runs unprivileged, in an isolated network.
    "-runas",
    "nobody",
    "-sandbox",
    "on",
    "-daemonize",
    "-pidfile",
    pidFile(host),
    "-serial",
    `file:${join(FOLDER, host, "console")}`,
    "-device",
    "virtio-rng-pci",
    "-drive",
    `file=${ownDisk},if=virtio,cache=unsafe`,
    "-netdev",
    `tap,id=lan,ifname=tap-${host},script=no,downscript=no`,
    "-device",
    `virtio-net-pci,romfile=,netdev=lan,mac=52:54:00:77:00:0${numberOf(host)}`,
    "-kernel",
    join(image, "vmlinuz"),
    "-initrd",
    join(image, "initrd.img"),
    "-append",
    boot.join(" "),
  ];
  await must("nsenter", inNetwork(qemu));
}

const diskByName = new Map<string, Promise<string>>();

/**
 * Builds a disk from the image, once, and returns the image's folder. Each host's disk stores only its differences
 * from that disk.
 */
function ensureDisk(kind: Machine): Promise<string> {
  const disk = diskByName.get(kind.name) ?? makeDisk(kind);
  diskByName.set(kind.name, disk);
  return disk;
}

async function makeDisk(kind: Machine): Promise<string> {
  // The packages' scripts run on this machine.
  if (kind.architecture === "arm64" && process.arch !== "arm64") {
    await must("update-binfmts", ["--enable", "qemu-aarch64"]);
    process.env.QEMU_CPU = ARM_PROCESSOR;
  }
  const image = await ensureImage(kind.name, {
    ...kind,
    packages: [...(kind.packages ?? []), "openssh-server", "kmod"],
  });
  if (existsSync(`${image}.disk`)) return image;
  if (!existsSync(KEY)) await must("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", KEY]);
  await must("install", ["-D", "-m", "600", `${KEY}.pub`, join(image, "root/.ssh/authorized_keys")]);
  await must("systemctl", [`--root=${image}`, "--quiet", "enable", "ssh", "systemd-network-generator"]);
  await kind.finish?.(image);
  await must("truncate", ["-s", "4G", `${image}.new`]);
  await must("mkfs.ext4", ["-q", "-F", "-d", image, `${image}.new`]);
  await must("mv", [`${image}.new`, `${image}.disk`]);
  return image;
}

function pidOf(host: string): number | undefined {
  try {
    const pid = Number(readFileSync(pidFile(host), "utf8"));
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(machine(host)) ? pid : undefined;
  } catch {
    return undefined;
  }
}

function isUp(host: string): boolean {
  return pidOf(host) !== undefined;
}

function runOn(host: string, line: string, options?: RunOptions) {
  const ssh = [
    "ssh",
    "-i",
    KEY,
    "-F",
    "none",
    "-o",
    "LogLevel=ERROR",
    "-o",
    "ConnectTimeout=120",
    "-o",
    "StrictHostKeyChecking=no",
    "-o",
    "UserKnownHostsFile=/dev/null",
    // A login to an emulated host takes four seconds, so commands share one SSH connection.
    "-o",
    "ControlMaster=auto",
    "-o",
    `ControlPath=${join(FOLDER, host, "ssh")}`,
    "-o",
    "ControlPersist=10m",
    "-o",
    "ServerAliveInterval=15",
    "-o",
    "KexAlgorithms=curve25519-sha256",
  ];
  return run("nsenter", inNetwork([...ssh, `root@${addressOf(host)}`, line]), options);
}

async function stop(host: string): Promise<void> {
  const pid = pidOf(host);
  if (pid !== undefined) {
    process.kill(pid, "SIGKILL");
    await until(`emulator ${host} ends`, 30, async () => (isUp(host) ? undefined : true));
  }
  await run("nsenter", inNetwork(["ip", "link", "delete", `tap-${host}`]));
  rmSync(join(FOLDER, host), { recursive: true, force: true });
}
