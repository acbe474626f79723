import { ADDRESS_OF_B, UPLINKS } from "@arctic/testkit/hosts/two-uplinks.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { type Download, download, serveDownloads } from "../dataplane/traffic.ts";

/**
 * The baselines on two uplinks: the kernel's Multipath TCP (RFC 8684), and a single TCP stream. Both run from b to a,
 * with BBR.
 */

const WITH_MPTCP = ["mptcpize", "run"];

/**
 * Gives the hosts the routes and endpoints that MPTCP needs. Arctic is measured first, because it must work without
 * them.
 */
export async function prepareRivals(world: World): Promise<void> {
  // Some kernels turn MPTCP off in each new namespace.
  const limits = "sysctl -qw net.mptcp.enabled=1; ip mptcp limits set subflows 2 add_addr_accepted 2";
  const atA = [
    ...UPLINKS.flatMap(({ address, gateway, metric }) => [
      `ip route add default via ${gateway} table ${metric}`,
      `ip rule add from ${address} lookup ${metric} priority ${5_000 + Number(metric)}`,
    ]),
    limits,
    `ip mptcp endpoint add ${UPLINKS[1].address} dev ${UPLINKS[1].link} subflow`,
  ];
  await world.inside("a", "sh", "-ec", atA.join("; "));
  await world.inside("b", "sh", "-ec", `${limits}; ip route change default via 10.70.9.1 congctl bbr`);
  await serveDownloads(world, "b", WITH_MPTCP);
}

export const downloadByMptcp = (world: World, seconds: number): Promise<Download> =>
  download(world, "a", ADDRESS_OF_B, seconds, 1, WITH_MPTCP);

export const downloadByFirstLine = (world: World, seconds: number): Promise<Download> =>
  download(world, "a", ADDRESS_OF_B, seconds);
