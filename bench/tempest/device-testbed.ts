/**
 * Uses the cluster from test/system/networks. Gateway a has the devices, and one rule lets them reach the
 * LANs of a and b.
 */
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { type Cluster, formCluster } from "../../test/system/networks/cluster.ts";
import type { Place, Setup } from "../../test/system/networks/model/layout.ts";
import { type Sites, wireUp } from "../../test/system/networks/sites.ts";

export const SETUP: Setup = {
  hosts: (["a", "b"] as const).map((name) => ({ name, configuration: "blank", allowHost: "none", hasNamespace: true })),
  hasSameAddresses: false,
  isLossy: false,
  deviceGateways: { laptop: "a", phone: "a", kiosk: "a" },
};
export const NEAR_SERVER = "10.71.1.10";
export const FAR_SERVER = "10.71.3.10";

export interface Testbed {
  readonly sites: Sites;
  readonly cluster: Cluster;
}

/** Adds all devices except the phone. Only the laptop is connected. */
export async function startTestbed(sites: Sites, devices: number): Promise<Testbed> {
  await wireUp(sites, SETUP);
  const testbed = { sites, cluster: await formCluster(sites, SETUP) };
  await testbed.cluster.arctic("networks add 10.71.1.0/24 --peer a");
  await testbed.cluster.arctic("networks add 10.71.3.0/24 --peer b");
  for (let number = 3; number <= devices; number += 1) await addDevice(testbed, `idle-${number}`);
  const file = await addDevice(testbed, "laptop");
  await testbed.cluster.arctic("access allow --from staff --to all");
  await connect(sites, "laptop", file, FAR_SERVER);
  return testbed;
}

/** Adds a device and returns its WireGuard file. */
export async function addDevice({ cluster }: Testbed, name: string): Promise<string> {
  const { code, stdout, stderr } = await cluster.run(`devices add ${name} --peer a --group staff --dns none --json`);
  if (code !== 0) throw new Error(`${name} was not added: ${stderr}`);
  return JSON.parse(stdout).file;
}

/**
 * Runs wg-quick until the program's input ends. Resolves when `server` answers. WireGuard retries a handshake only
 * after five seconds, so each attempt reconfigures the peer.
 */
export async function connect(sites: Sites, place: Place, file: string, server: string): Promise<Child> {
  const path = await sites.file(`wg-${place}.conf`, file);
  const script = `wg-quick up ${path}
    until ping -qc 1 -W 0.1 ${server} >/dev/null; do wg setconf wg-${place} <(wg-quick strip ${path} 2>/dev/null); done
    echo it works; cat; wg-quick down ${path}`;
  const child = sites.start(place, "bash", "-ec", script);
  await child.waitFor(/it works/);
  return child;
}
