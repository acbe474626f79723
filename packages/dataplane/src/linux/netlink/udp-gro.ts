import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { lastError, libc } from "../libc.ts";
import { attribute, genericFamily, nested, requestGeneric } from "./netlink.ts";

/**
 * UDP GRO: the kernel coalesces datagrams of one flow that leave a tunnel close together, forwards them as one packet,
 * and segments them again on the outgoing interface. Without GRO, each packet passes all routes and rules separately.
 */
export interface UdpGro {
  /** Enables GRO on interfaces above the tunnel, if the kernel supports it. Idempotent. */
  enable(links: readonly string[], tunnel: string): void;
}

/** @param isInner whether the calls run in the inner namespace, whose interfaces /sys does not show. */
export function kernelUdpGro(isInner: boolean): UdpGro {
  let sys: string | undefined;
  return {
    enable: (links, tunnel) => {
      try {
        sys ??= isInner ? mountSysfs() : "/sys";
        keepFlowsTogether(`${sys}/class/net/${tunnel}`);
        const ethtool = genericFamily("ethtool");
        for (const link of links) {
          const path = `${sys}/class/net/${link}/gro_flush_timeout`;
          if (ethtool === undefined || !existsSync(path) || readFileSync(path, "utf8").trim() === WAIT_NS) continue;
          if (setFeature(ethtool, link, "rx-udp-gro-forwarding")) writeFileSync(path, WAIT_NS);
        }
      } catch {
        // The tunnel is gone, or the kernel does not support this. Packets are then forwarded one by one.
      }
    },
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

/**
 * Enables RPS, which pins each flow to one CPU as it leaves the tunnel. Datagrams wait on their CPU to be coalesced,
 * and WireGuard's threads move between CPUs, so a flow's datagrams could otherwise be reordered.
 */
function keepFlowsTogether(tunnelFolder: string): void {
  const path = `${tunnelFolder}/queues/rx-0/rps_cpus`;
  if (/[1-9a-f]/.test(readFileSync(path, "utf8"))) return;
  writeFileSync(path, cpuMask(cpus().length));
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
