import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";

/** Checks the privileges and the kernel that the data plane needs. */

/** The data plane's use of each capability (capabilities(7)). The number is its bit. */
const NEEDED = [
  { name: "CAP_CHOWN", bit: 0, without: "the control socket cannot belong to the agent's group" },
  { name: "CAP_KILL", bit: 5, without: "worker processes cannot be ended" },
  { name: "CAP_SETGID", bit: 6, without: "worker processes run as root" },
  { name: "CAP_SETUID", bit: 7, without: "worker processes run as root" },
  { name: "CAP_SETPCAP", bit: 8, without: "worker processes keep all capabilities" },
  { name: "CAP_NET_BIND_SERVICE", bit: 10, without: "leased addresses are neither renewed in time nor released" },
  { name: "CAP_NET_ADMIN", bit: 12, without: "the kernel's network cannot be changed" },
  { name: "CAP_NET_RAW", bit: 13, without: "clients' addresses cannot be kept, and DHCP does not work" },
  {
    name: "CAP_SYS_ADMIN",
    bit: 21,
    without:
      "the data plane has no network namespace of its own: TCP skips this host's forward chain, its NAT and its more specific routes, this host's programs cannot use networks or services, it maps no addresses, it passes no traffic on as a hub, and TFTP needs Transparent Mode",
  },
] as const;

export interface MissingCapability {
  readonly name: string;
  /** The human-readable consequence. */
  readonly without: string;
}

/**
 * Finds capabilities that this process lacks although it runs as root, for example because a service manager dropped
 * them.
 */
export async function missingCapabilities(statusPath = "/proc/self/status"): Promise<MissingCapability[]> {
  const mask = /^CapEff:\s*([0-9a-f]+)$/m.exec(await readFile(statusPath, "utf8"))?.[1];
  if (mask === undefined) return [];
  const effective = BigInt(`0x${mask}`);
  return NEEDED.filter(({ bit }) => ((effective >> BigInt(bit)) & 1n) === 0n).map(({ name, without }) => ({
    name,
    without,
  }));
}

/**
 * The `setpriv` options for a child that parses input from the network. The child dies with this process and cannot
 * enter namespaces.
 */
export function confinement(): string[] {
  const mask = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
  const mayDrop = (BigInt(`0x${mask}`) & (1n << 8n)) !== 0n;
  return ["--pdeathsig", "KILL", ...(mayDrop ? ["--bounding-set=-sys_admin"] : [])];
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
