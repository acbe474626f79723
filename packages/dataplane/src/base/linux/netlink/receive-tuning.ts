import { readFileSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { lastError, libc } from "../libc.ts";
import { attribute, genericFamily, nested, requestGeneric } from "./netlink.ts";

/**
 * Configures how the kernel receives packets from Arctic's tunnels.
 *
 * Receive packet steering (RPS) queues each flow on one CPU, which then processes its packets one by one. Without RPS,
 * VXLAN and the kernel's WireGuard pass a whole batch through the prerouting hook before any packet is forwarded. Each
 * packet of a new flow then creates a conntrack entry, and for some protocols, such as ICMP, many kernels drop all but
 * the first packet. RPS on WireGuard also keeps a flow in order while its datagrams wait for GRO, because WireGuard's
 * threads move between CPUs.
 *
 * With UDP GRO, the kernel coalesces datagrams of one flow that leave a tunnel close together, forwards them as one packet,
 * and segments them again on the outgoing interface. Without GRO, each packet passes all routes and rules separately.
 */

/** The names of the tunnel interfaces in one namespace. */
export interface TunnelLinks {
  readonly wireguard: readonly string[];
  readonly vxlan: readonly string[];
}

/** Enables RPS on all these interfaces, and GRO on the VXLAN devices, as far as the kernel allows. Idempotent. */
export type TuneReceiving = (links: TunnelLinks) => void;

/** @param isInner whether the calls run in the inner namespace, whose interfaces /sys does not show. */
export function kernelReceiveTuning(isInner: boolean): TuneReceiving {
  let sys: string | undefined;
  return ({ wireguard, vxlan }) => {
    const ethtool = vxlan.length === 0 ? undefined : genericFamily("ethtool");
    for (const link of [...wireguard, ...vxlan]) {
      try {
        sys ??= isInner ? mountSysfs() : "/sys";
        const folder = `${sys}/class/net/${link}`;
        enableRps(folder);
        if (ethtool !== undefined && !wireguard.includes(link)) enableGro(ethtool, link, folder);
      } catch {
        // The interface is gone, /sys is read-only, or the kernel lacks the feature. The interface keeps its defaults.
      }
    }
  };
}

const FSCONFIG = 431;
const FSMOUNT = 432;
const FSCONFIG_CMD_CREATE = 6;
const FSMOUNT_CLOEXEC = 1;

/** Mounts the sysfs of this thread's network namespace without a mount point (fsmount(2)). Returns a path into it. */
function mountSysfs(): string {
  const context = libc().fsopen("sysfs");
  if (context < 0) throw lastError("fsopen", "sysfs");
  libc().syscall(FSCONFIG, context, FSCONFIG_CMD_CREATE, 0, 0, 0);
  const mount = libc().syscall(FSMOUNT, context, FSMOUNT_CLOEXEC, 0, 0, 0);
  libc().close(context);
  if (mount < 0) throw lastError("fsmount", "sysfs");
  return `/proc/self/fd/${mount}`;
}

/** Reading the CPUs is slow, and a hub has hundreds of interfaces. */
let maskOfAllCpus: string | undefined;

/** Keeps a mask that the administrator has set. */
function enableRps(folder: string): void {
  const path = `${folder}/queues/rx-0/rps_cpus`;
  if (/[1-9a-f]/.test(readFileSync(path, "utf8"))) return;
  maskOfAllCpus ??= cpuMask(cpus().length);
  writeFileSync(path, maskOfAllCpus);
}

/** The mask of the first `count` CPUs in the format of /sys: hexadecimal, in groups of 32 bits, highest group first. */
export function cpuMask(count: number): string {
  const groups = Array.from({ length: Math.ceil(count / 32) }, (_, at) => Math.min(32, count - 32 * at));
  return groups
    .map((bits) => (2 ** bits - 1).toString(16))
    .reverse()
    .join(",");
}

/** How long a datagram waits for the next datagram of its flow, in nanoseconds. */
const WAIT_NS = "50000";

function enableGro(ethtool: number, link: string, folder: string): void {
  const path = `${folder}/gro_flush_timeout`;
  if (readFileSync(path, "utf8").trim() === WAIT_NS) return;
  if (setFeature(ethtool, link, "rx-udp-gro-forwarding")) writeFileSync(path, WAIT_NS);
}

const ETHTOOL_MSG_FEATURES_SET = 12;
const ETHTOOL_A_FEATURES_HEADER = 1;
const ETHTOOL_A_FEATURES_WANTED = 3;
const ETHTOOL_A_HEADER_DEV_NAME = 2;
const ETHTOOL_A_BITSET_BITS = 3;
const ETHTOOL_A_BITSET_BITS_BIT = 1;
const ETHTOOL_A_BITSET_BIT_NAME = 2;
const ETHTOOL_A_BITSET_BIT_VALUE = 3;

/** Like `ethtool -K LINK NAME on`. Returns true if the kernel has enabled the feature. */
function setFeature(ethtool: number, link: string, name: string): boolean {
  const bit = nested(
    ETHTOOL_A_BITSET_BITS_BIT,
    attribute(ETHTOOL_A_BITSET_BIT_NAME, text(name)),
    attribute(ETHTOOL_A_BITSET_BIT_VALUE, Buffer.alloc(0)),
  );
  const body = [
    nested(ETHTOOL_A_FEATURES_HEADER, attribute(ETHTOOL_A_HEADER_DEV_NAME, text(link))),
    nested(ETHTOOL_A_FEATURES_WANTED, nested(ETHTOOL_A_BITSET_BITS, bit)),
  ];
  return requestGeneric(ethtool, ETHTOOL_MSG_FEATURES_SET, Buffer.concat(body)) !== undefined;
}

const text = (value: string): Buffer => Buffer.from(`${value}\0`, "latin1");
