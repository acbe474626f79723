import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";

/**
 * The capabilities that a host needs to carry traffic. Each probe runs in a temporary network namespace, so that it
 * leaves the host unchanged.
 */
export type Capability = keyof typeof probes;

export type Missing = { capability: Capability; reason: string };

/** Returns the capabilities in `needs` that this host lacks, with reasons. Probes each capability once. */
export function missingCapabilities(needs: readonly Capability[] = allCapabilities): Missing[] {
  return needs.flatMap((capability) => {
    // If a precondition fails, the later probes would blame the kernel for it.
    const reason = found("root") ?? (capability === "root" ? undefined : (found("namespaces") ?? found(capability)));
    return reason === undefined ? [] : [{ capability, reason }];
  });
}

/** Returns true if this process has the privileges to create network namespaces and to change their settings. */
export function mayCreateNamespaces(): boolean {
  if (inNamespace(["--mount", "true"], "refused") !== undefined) return false;
  const [, effective = "0"] = /^CapEff:\s*(\w+)/m.exec(readFileSync("/proc/self/status", "utf8")) ?? [];
  return (BigInt(`0x${effective}`) & (1n << CAP_NET_ADMIN)) !== 0n;
}

const CAP_NET_ADMIN = 12n;

const probes = {
  root: () => (process.getuid?.() === 0 ? undefined : "not root"),
  namespaces: (): string | undefined => {
    if (!mayCreateNamespaces()) return "no network namespaces: they need CAP_SYS_ADMIN and CAP_NET_ADMIN";
    const script =
      "mount -n -t tmpfs tmpfs /run; ip netns add probe; ip netns exec probe sysctl -w net.ipv4.ip_forward=1";
    return (
      absentCommands(["ip", "sysctl"]) ??
      inNamespace(["--mount", "sh", "-ec", script], "network namespaces cannot be configured")
    );
  },
  bridge: () =>
    inNamespace(["ip", "link", "add", "probe0", "type", "bridge"], "the kernel has no bridge device (CONFIG_BRIDGE)"),
  tproxy: () =>
    inNamespace(
      ["nft", "-f", "-"],
      "nftables cannot load a tproxy rule (package nftables, kernel option CONFIG_NFT_TPROXY)",
      tproxyRules,
    ),
  tun: () =>
    inNamespace(["ip", "tuntap", "add", "dev", "probe0", "mode", "tun"], "/dev/net/tun must exist and be writable"),
  vxlan: () =>
    inNamespace(
      ["ip", "link", "add", "probe0", "type", "vxlan", "id", "1", "dstport", "4789", "remote", "fd00::1"],
      "the kernel has no vxlan device (CONFIG_VXLAN)",
    ),
  macvlan: () =>
    inNamespace(
      ["sh", "-c", "ip link add probe0 type veth peer name probe1 && ip link add link probe0 probe2 type macvlan"],
      "the kernel has no macvlan device (CONFIG_MACVLAN)",
    ),
  wireguard: () => {
    const kernel = inNamespace(["ip", "link", "add", "probe0", "type", "wireguard"], "none");
    if (kernel === undefined || has("wireguard-go")) return undefined;
    return "neither WireGuard in the kernel nor wireguard-go (package wireguard-go)";
  },
  tools: () => absentCommands(["ip", "nft", "wg", "ping", "sysctl", "setpriv", "unshare"]),
} satisfies Record<string, () => string | undefined>;

export const allCapabilities = Object.keys(probes) as readonly Capability[];

const tproxyRules = `table inet probe {
  chain capture {
    type filter hook prerouting priority mangle; policy accept;
    meta nfproto ipv4 meta l4proto tcp tproxy ip to :61001 meta mark set 0x1 accept
    meta nfproto ipv6 meta l4proto tcp tproxy ip6 to :61001 meta mark set 0x1 accept
  }
}
`;

const reasonByCapability = new Map<Capability, string | undefined>();

function found(capability: Capability): string | undefined {
  if (!reasonByCapability.has(capability)) reasonByCapability.set(capability, probes[capability]());
  return reasonByCapability.get(capability);
}

function inNamespace(argv: readonly string[], reason: string, stdin = ""): string | undefined {
  const done = spawnSync("unshare", ["--net", ...argv], { input: stdin, encoding: "utf8", timeout: 10_000 });
  if (done.status === 0) return undefined;
  const detail = done.error?.message ?? done.stderr.trim().split("\n")[0] ?? "";
  return detail === "" ? reason : `${reason}: ${detail}`;
}

function absentCommands(commands: readonly string[]): string | undefined {
  const absent = commands.filter((command) => !has(command));
  return absent.length === 0 ? undefined : `commands not found: ${absent.join(", ")}`;
}

function has(command: string): boolean {
  return spawnSync("sh", ["-c", 'command -v "$1"', "sh", command], { timeout: 5_000 }).status === 0;
}
