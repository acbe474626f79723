import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { must, type RunOptions, run, until } from "./command.ts";
import { addressOf, type Backend, numberOf } from "./host.ts";
import { ensureImage, LAB_FOLDER } from "./image.ts";
import { BRIDGE, GATEWAY, inNetwork, net } from "./network.ts";

/** Hosts in QEMU. They boot Debian's own kernel, which has WireGuard, but emulation is slow. */
export const emulator: Backend = { hasOwnKernel: true, slowness: 8, start, isUp, run: runOn, stop, hosts };

const FOLDER = join(LAB_FOLDER, "emulators");
const KEY = join(LAB_FOLDER, "key");
const machine = (host: string): string => `arctic-lab-vm-${host}`;
const pidFile = (host: string): string => join(FOLDER, host, "pid");

function hosts(): string[] {
  return existsSync(FOLDER) ? readdirSync(FOLDER) : [];
}

async function start(host: string, kernelOptions = ""): Promise<void> {
  const image = await ensureDisk();
  const ownDisk = join(FOLDER, host, "disk");
  mkdirSync(join(FOLDER, host), { recursive: true });
  if (!existsSync(ownDisk)) {
    await must("qemu-img", ["create", "-q", "-f", "qcow2", "-F", "raw", "-b", `${image}.disk`, ownDisk]);
    await must("chown", ["nobody", ownDisk]);
    await run("nsenter", inNetwork(["ip", "tuntap", "add", `tap-${host}`, "mode", "tap"]));
    await net(`ip link set tap-${host} master ${BRIDGE} up`);
  }
  const boot = [
    ...["root=/dev/vda", "rw", "console=ttyS0", "net.ifnames=0", `systemd.hostname=${host}`],
    `ip=${addressOf(host)}::${GATEWAY}:255.255.255.0::eth0:off`,
    kernelOptions,
  ];
  const qemu = [
    ...["qemu-system-x86_64", "-name", machine(host), "-M", "q35", "-accel", "tcg,tb-size=512"],
    // With two emulated processors, the kernel can panic (int3) while it patches its own code.
    ...["-cpu", "max", "-smp", "1", "-m", "1024", "-nodefaults", "-display", "none"],
    // QEMU runs unprivileged, in an isolated network.
    ...["-runas", "nobody", "-sandbox", "on", "-daemonize", "-pidfile", pidFile(host)],
    ...["-serial", `file:${join(FOLDER, host, "console")}`, "-device", "virtio-rng-pci"],
    ...["-drive", `file=${ownDisk},if=virtio,cache=unsafe`],
    ...["-netdev", `tap,id=lan,ifname=tap-${host},script=no,downscript=no`],
    ...["-device", `virtio-net-pci,netdev=lan,mac=52:54:00:77:00:0${numberOf(host)}`],
    ...["-kernel", join(image, "vmlinuz"), "-initrd", join(image, "initrd.img"), "-append", boot.join(" ")],
  ];
  await must("nsenter", inNetwork(qemu));
}

let disk: Promise<string> | undefined;

/**
 * Makes a disk of the image, once, and returns the image's folder. The hosts' disks store only their differences from
 * it.
 */
function ensureDisk(): Promise<string> {
  disk ??= makeDisk();
  return disk;
}

async function makeDisk(): Promise<string> {
  const image = await ensureImage("emulator", ["linux-image-cloud-amd64", "openssh-server", "kmod"]);
  if (existsSync(`${image}.disk`)) return image;
  if (!existsSync(KEY)) await must("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", KEY]);
  await must("install", ["-D", "-m", "600", `${KEY}.pub`, join(image, "root/.ssh/authorized_keys")]);
  await must("systemctl", [`--root=${image}`, "--quiet", "enable", "ssh", "systemd-network-generator"]);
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
    ...["ssh", "-i", KEY, "-F", "none", "-o", "LogLevel=ERROR", "-o", "ConnectTimeout=120"],
    ...["-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null"],
    // A login takes an emulated host four seconds, so commands share one.
    ...["-o", "ControlMaster=auto", "-o", `ControlPath=${join(FOLDER, host, "ssh")}`, "-o", "ControlPersist=10m"],
    ...["-o", "ServerAliveInterval=15", "-o", "KexAlgorithms=curve25519-sha256"],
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
