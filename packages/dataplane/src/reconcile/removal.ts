import type { NetworkPlan } from "../contract/plan.ts";
import { commandLogger, type Log } from "../linux/log.ts";
import { runOrThrow } from "../linux/runner.ts";
import type { HostConfig } from "../planning/host-info.ts";
import type { TunnelKey } from "../tempest/tunnel-key.ts";
import { UserspaceWireguard } from "../tempest/userspace-wireguard.ts";
import { Reconciler, type ReconcilerOptions } from "./reconciler.ts";

export const PLAN_FILE = "plan.json";
/** The folder of Pegasus in the state folder. */
export const PEGASUS_FOLDER = "pegasus";

/** For a host without a plan. */
export const PLACEHOLDER_PEER = `peer_${"0".repeat(26)}`;

/** Removes everything that the data plane created on the host: kernel state, the stored plan, the numbers. Keys stay. */
export async function removeEverything(
  options: Pick<ReconcilerOptions, "state" | "runner" | "generation" | "changeWatch" | "sysctls" | "udpGro"> & {
    readonly host: HostConfig;
    readonly log: Log;
  },
): Promise<void> {
  const { state, runner, host } = options;
  const tunnelKey: TunnelKey = { privateKey: new Uint8Array(32), publicKey: "" };
  const userspace = new UserspaceWireguard({ name: host.tunnelInterface, runner, onLost: () => {} });
  const reconciler = new Reconciler({
    ...options,
    config: host,
    wireguard: userspace,
    classUse: { read: () => new Map() },
    missingWireguard: undefined,
    tunnelKey: () => tunnelKey,
    leasedCidrs: () => new Map(),
    exitReports: () => new Map(),
    onCommand: commandLogger(options.log),
  });
  const { observed } = await reconciler.apply(emptyPlan(PLACEHOLDER_PEER));
  const left = observed.links.find((link) => link.name === host.tunnelInterface && link.isOurs);
  if (left !== undefined) await runOrThrow(runner, ["ip", "link", "delete", "dev", left.name]);
  for (const name of [PLAN_FILE, "numbers.json", "sysctls.json", "dhcp-event", "peer-keys.json"])
    await state.remove(name);
}

export const emptyPlan = (peerId: string): NetworkPlan => ({
  format: 1,
  peer_id: peerId,
  peers: [],
  services: [],
  cluster_endpoints: [],
  agent_ports: [],
});
