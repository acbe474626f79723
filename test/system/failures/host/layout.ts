/**
 * The addresses of the sites for host events, and the paths that carry traffic. Pure. A subnet is written as the first
 * three bytes of a /24.
 *
 *     entry-device ──┬── exit-device
 *                    │
 *     client0 ── entry ══ wire ══ exit ── server0
 *
 * The client and the server have an address in each network of their site.
 */
import type { Gateway } from "@arctic/testkit/sites/sites.ts";
import { type Device, LANS, type Machine } from "@arctic/testkit/sites/sites.ts";

export const MACHINES = { entry: "client0", exit: "server0" } as const;
export const DEVICES = {
  entry: { name: "entry-device", address: "10.213.0.1", home: "10.70.21" },
  exit: { name: "exit-device", address: "10.213.0.2", home: "10.70.22" },
} as const;
export const SECOND_UPLINKS = { entry: "10.70.11", exit: "10.70.12" } as const;
/** The networks that a gateway reaches by a static route. */
export const ROUTED_LANS = { entry: "10.71.2", exit: "10.71.4" } as const;
/** A second subnet on each LAN. The other site uses its `seen` addresses. */
export const MAPPED_LANS = {
  entry: { real: "10.71.11", seen: "10.201.1" },
  exit: { real: "10.71.13", seen: "10.201.3" },
} as const;
/** A network at the exit's site whose servers see the exit's address. The exit reaches it by a static route. */
export const MASQUERADED_LAN = "10.71.5";
/** A service with its own address in the entry's LAN. No network contains its servers. */
export const SERVICE = { address: `${LANS.entry}.200`, servers: "10.71.30" } as const;

/** The port of traffic.py's flows, in TCP and UDP. */
export const PORT = 7000;
/** traffic.py also listens on the next ports. The nth event of a series opens the nth of them by a rule. */
export const RULE_PORTS = 30;

export interface Path {
  readonly name: string;
  readonly from: Machine | Device;
  readonly source: string;
  readonly destination: string;
  readonly isMasqueraded?: true;
}

/** @param isMapped whether the client uses a mapped network's `seen` addresses. Plain routers map nothing. */
export function pathsOf(isMapped: boolean): Path[] {
  const from = MACHINES.entry;
  const source = `${LANS.entry}.10`;
  const destination = `${LANS.exit}.10`;
  return [
    { name: "LAN", from, source, destination },
    { name: "routed LAN", from, source: `${ROUTED_LANS.entry}.10`, destination: `${ROUTED_LANS.exit}.10` },
    {
      name: "mapped LAN",
      from,
      source: `${MAPPED_LANS.entry.real}.10`,
      destination: `${MAPPED_LANS.exit[isMapped ? "seen" : "real"]}.10`,
    },
    { name: "masqueraded LAN", from, source, destination: `${MASQUERADED_LAN}.10`, isMasqueraded: true },
    { name: "service", from, source, destination: `${SERVICE.servers}.10` },
    { name: "entry's device", from: DEVICES.entry.name, source: DEVICES.entry.address, destination },
    { name: "exit's device", from: DEVICES.exit.name, source: DEVICES.exit.address, destination },
  ];
}

/** The subnets in which a site's machine has an address. */
export function subnetsAt(gateway: Gateway): string[] {
  const served = gateway === "exit" ? [MASQUERADED_LAN, SERVICE.servers] : [];
  return [LANS[gateway], ROUTED_LANS[gateway], MAPPED_LANS[gateway].real, ...served];
}
