import { readFileSync } from "node:fs";

/**
 * Descriptors of a worker that are not for flows: listeners, links, the channel to its parent, and files of its
 * libraries.
 */
const RESERVED_DESCRIPTORS = 256;

/** The kernel's upper bound for a process without a limit. */
const KERNEL_MAX_DESCRIPTORS = 2 ** 30;

/**
 * How many flows a worker can hold. Each flow needs a descriptor, up to the hard limit of this process: Node raises its
 * soft limit to the hard limit, and the workers do the same.
 * @param limits the text of /proc/self/limits.
 */
export function flowsAtMost(limits: string = readFileSync("/proc/self/limits", "utf8")): number {
  const [, hard = "0"] = /^Max open files +\S+ +(\S+)/m.exec(limits) ?? [];
  return hard === "unlimited" ? KERNEL_MAX_DESCRIPTORS : Math.max(0, Number(hard) - RESERVED_DESCRIPTORS);
}
