import { addNamespace } from "@arctic/testkit/hosts/namespaces.ts";
import { must, run } from "./command.ts";

/** The network namespace with the hosts' bridge. It is not connected to any other network. */
const NAMESPACE = "arctic-lab";
export const BRIDGE = "lan";
/** The bridge's address, which is every host's default gateway. */
export const GATEWAY = "10.77.0.250";

/** UDP port of the traffic that tests for leaks. No program listens on it. */
export const LEAK_PROBE_PORT = 9;

/**
 * Arguments with which `nsenter` runs a local command in the hosts' network. `ip netns exec` would hide the cgroups.
 */
export function inNetwork(command: readonly string[]): string[] {
  return [`--net=/run/netns/${NAMESPACE}`, "--", ...command];
}

export async function ensureNetwork(): Promise<void> {
  const { output } = await run("ip", ["netns", "list"]);
  if (output.split("\n").some((line) => line.split(" ")[0] === NAMESPACE)) return;
  await addNamespace(NAMESPACE);
  await net("ip link set lo up");
  await net(`ip link add ${BRIDGE} type bridge`);
  await net(`ip address add ${GATEWAY}/24 dev ${BRIDGE}`);
  await net(`ip link set ${BRIDGE} up`);
}

export async function removeNetwork(): Promise<void> {
  await run("ip", ["netns", "delete", NAMESPACE]);
}

/** Runs a command, split at spaces, in the hosts' network. Throws if it fails. */
export function net(line: string): Promise<string> {
  return must("nsenter", inNetwork(line.split(" ")));
}

/** Starts counting the test packets that reach the default gateway. Any such packet left its host unencrypted. */
export async function watchForCleartext(): Promise<void> {
  await run("nsenter", inNetwork(["nft", "delete table ip cleartext"]));
  const rule = `udp dport ${LEAK_PROBE_PORT} counter drop`;
  const chain = `chain arrived { type filter hook prerouting priority raw; ${rule}; }`;
  await must("nsenter", inNetwork(["nft", `table ip cleartext { ${chain}; }`]));
}

export async function packetsInCleartext(): Promise<number> {
  const text = await must("nsenter", inNetwork(["nft", "list", "table", "ip", "cleartext"]));
  return Number(/counter packets (\d+)/.exec(text)?.[1]);
}
