import { join } from "node:path";
import { HERE, releaseInnerNamespace } from "../base/linux/namespace.ts";
import { LEASES_FILE } from "../kernel/dhcp/leased-addresses.ts";
import { type HostAccess, Reconciler } from "../kernel/reconcile/reconciler.ts";
import {
  ALLOCATIONS_FILE,
  EMPTY_PLAN,
  EXIT_NETWORKS_FILE,
  PEGASUS_FOLDER,
  PLAN_FILE,
  SYSCTLS_FILE,
} from "../kernel/reconcile/state-files.ts";
import { removeTable } from "../paths/uplinks/quick-table.ts";
import { endWorkers } from "../pegasus/workers/start-pegasus.ts";
import { DEVICE_LINK, REPAIR_TABLE, UPLINKS_TABLE } from "../plan/desired/names.ts";
import { removeDaemons } from "../resolver/daemon.ts";
import { RESOLVER_FILE } from "../resolver/resolver.ts";
import { DEVICE_ENDPOINTS_FILE, DEVICE_KEY_FILE, PRESHARED_KEYS_FILE } from "../tempest/device-tunnel.ts";
import { DEVICE_HANDSHAKES_FILE } from "../tempest/handshake-log.ts";
import { TunnelController } from "../tempest/tunnel-controller.ts";
import { UserspaceWireguard } from "../tempest/userspace-wireguard.ts";

/**
 * Removes what a stopped data plane has left on the host: processes, kernel state and derived files. The keys of
 * Tempest and Pegasus are kept.
 */
export async function removeEverything(access: HostAccess): Promise<void> {
  const { state, runner, host, log } = access;
  await endWorkers(join(state.path, PEGASUS_FOLDER), log);
  await removeDaemons();
  const place = { name: host.tunnelInterface, runner, inner: access.inner };
  const wireguard = new UserspaceWireguard({ ...place, onLost: () => {} });
  const tunnelKey = () => ({ privateKey: new Uint8Array(32), publicKey: "" });
  const reconciler = new Reconciler({
    ...access,
    tunnel: new TunnelController({ wireguard, tunnelKey, state, within: HERE }),
    missingWireguard: undefined,
    leasedCidrs: () => new Map(),
    exitReports: () => new Map(),
    hasWorkersInHostNamespace: async () => false,
  });
  for (const name of [UPLINKS_TABLE, REPAIR_TABLE]) await removeTable(access, name);
  await new UserspaceWireguard({ name: DEVICE_LINK, runner, inner: undefined, onLost: () => {} }).down();
  await reconciler.apply(EMPTY_PLAN);
  await releaseInnerNamespace(state.path);
  const derived = [
    ALLOCATIONS_FILE,
    SYSCTLS_FILE,
    EXIT_NETWORKS_FILE,
    LEASES_FILE,
    DEVICE_KEY_FILE,
    RESOLVER_FILE,
    PRESHARED_KEYS_FILE,
    DEVICE_ENDPOINTS_FILE,
    DEVICE_HANDSHAKES_FILE,
    "dhcp-event",
    "peer-keys.json",
  ];
  for (const name of [PLAN_FILE, ...derived]) await state.remove(name);
}
