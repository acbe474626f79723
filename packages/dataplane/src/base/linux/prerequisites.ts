import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { Capability } from "@arctic/core/faults";

/** Checks the privileges and the kernel that the data plane needs. */

/** The capabilities that the data plane uses, with their bits (capabilities(7)). */
const NEEDED: readonly { readonly name: Capability; readonly bit: number }[] = [
  { name: "CAP_CHOWN", bit: 0 },
  { name: "CAP_KILL", bit: 5 },
  { name: "CAP_SETGID", bit: 6 },
  { name: "CAP_SETUID", bit: 7 },
  { name: "CAP_SETPCAP", bit: 8 },
  { name: "CAP_NET_BIND_SERVICE", bit: 10 },
  { name: "CAP_NET_ADMIN", bit: 12 },
  { name: "CAP_NET_RAW", bit: 13 },
  { name: "CAP_SYS_ADMIN", bit: 21 },
];

/**
 * Finds capabilities that this process lacks although it runs as root, for example because a service manager dropped
 * them.
 */
export async function missingCapabilities(statusPath = "/proc/self/status"): Promise<Capability[]> {
  const mask = /^CapEff:\s*([0-9a-f]+)$/m.exec(await readFile(statusPath, "utf8"))?.[1];
  if (mask === undefined) return [];
  const effective = BigInt(`0x${mask}`);
  return NEEDED.filter(({ bit }) => ((effective >> BigInt(bit)) & 1n) === 0n).map(({ name }) => name);
}

/**
 * The `setpriv` options for a child that parses input from the network. The child dies with this process and cannot
 * enter namespaces.
 */
export function confinement(): string[] {
  return ["--pdeathsig", "KILL", ...withoutSysAdmin()];
}

/** Like {@link confinement}, for a program that outlives the data plane. */
export function withoutSysAdmin(): string[] {
  const mask = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
  const mayDrop = (BigInt(`0x${mask}`) & (1n << 8n)) !== 0n;
  return mayDrop ? ["--bounding-set=-sys_admin"] : [];
}

/** @param release as `uname -r` prints it. */
export function isKernelAtLeast(release: string, [leastMajor, leastMinor]: readonly [number, number]): boolean {
  const [major = 0, minor = 0] = release.split(/[.-]/).map(Number);
  return major > leastMajor || (major === leastMajor && minor >= leastMinor);
}

/** The oldest kernel that has every feature that the data plane uses. */
const MIN_KERNEL = [5, 10] as const;

/** @param release as `uname -r` prints it. @throws Error if the kernel is too old. */
export function requireKernel(release: string): void {
  if (isKernelAtLeast(release, MIN_KERNEL)) return;
  throw new Error(
    `this host runs Linux ${release}, and Arctic needs ${MIN_KERNEL.join(".")} or later: upgrade the kernel, and restart the host`,
  );
}

/** Matches the identity mapping of all user ids, which only the initial user namespace has (user_namespaces(7)). */
const ALL_IDS = /^\s*0\s+0\s+4294967295\s*$/;

/**
 * Whether this process is in an unprivileged container. There, newer kernels refuse nftables rules that rewrite packets, even
 * to root.
 */
export function isInUserNamespace(path = "/proc/self/uid_map"): boolean {
  try {
    return !ALL_IDS.test(readFileSync(path, "utf8"));
  } catch {
    // A kernel without user namespaces.
    return false;
  }
}
