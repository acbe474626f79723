/**
 * The sites that people have, as data. wiring.ts builds them.
 *
 * | layout     | the gateway is                                                                                       |
 * | ---------- | ---------------------------------------------------------------------------------------------------- |
 * | router     | the LAN's NAT router                                                                                 |
 * | spare      | a machine beside that router                                                                         |
 * | cloud      | an instance without a LAN, which does not know its public address                                    |
 * | docker     | a spare machine with Docker's rules, and a container that has a published port                       |
 * | hypervisor | a spare machine with two guests on its LAN's bridge. One has a firewall bridge, as under Proxmox     |
 * | campus     | a spare machine. The router also has a second VLAN, and the LAN has a machine for a DNS cache        |
 */
export const LAYOUTS = ["router", "spare", "cloud", "docker", "hypervisor", "campus"] as const;
export type Layout = (typeof LAYOUTS)[number];

export interface Machine {
  readonly name: string;
  readonly address: string;
}

export interface Site {
  readonly layout: Layout;
  /** The machine that runs Arctic. The site has its name. */
  readonly gateway: Machine;
  /** The machine that has the public address. */
  readonly router: string;
  readonly publicAddress: string;
  /** The first three bytes of the gateway's subnet, and of the second VLAN. */
  readonly lan: string;
  readonly vlan: string;
  /** The subnets that an operator would add as networks. */
  readonly networks: readonly string[];
  /** The other machines in those subnets. */
  readonly machines: readonly Machine[];
  /** It reaches other machines through the gateway's NAT. */
  readonly container: Machine | undefined;
}

/** Docker passes this port of the gateway to the container's port 9000, for TCP and UDP. */
export const PUBLISHED_PORT = 8000;

/** @param number from 0 to 7. Each site of a world needs its own. */
export function siteOf(name: string, number: number, layout: Layout): Site {
  const lan = layout === "cloud" ? `10.0.${number}` : `192.168.${number}`;
  const vlan = `192.168.${number + 100}`;
  const pc = { pc: `${lan}.10` };
  const addressByRole = {
    router: pc,
    spare: pc,
    cloud: {},
    docker: pc,
    hypervisor: { ...pc, guest: `${lan}.20`, walled: `${lan}.21` },
    campus: { ...pc, dns: `${lan}.53`, vlan: `${vlan}.10` },
  }[layout];
  return {
    layout,
    gateway: { name, address: `${lan}.${layout === "router" ? 1 : 5}` },
    router: layout === "router" ? name : `${name}-router`,
    publicAddress: `203.0.113.${number + 1}`,
    lan,
    vlan,
    networks: layout === "cloud" ? [] : [`${lan}.0/24`, ...(layout === "campus" ? [`${vlan}.0/24`] : [])],
    machines: Object.entries<string>(addressByRole).map(([role, address]) => ({ name: `${name}-${role}`, address })),
    container: layout === "docker" ? { name: `${name}-box`, address: "172.17.0.2" } : undefined,
  };
}

/** Machines on the internet, with the last byte of their addresses in 203.0.113.0/24. */
export const ROAMING = { laptop: 9, phone: 10 } as const;

/** The names of all namespaces that the sites need. */
export function placesOf(sites: readonly Site[]): string[] {
  const own = sites.flatMap(({ gateway, router, machines, container }) => [
    router,
    ...[gateway, ...machines, container ?? []].flat().map(({ name }) => name),
  ]);
  return [...new Set(["internet", ...Object.keys(ROAMING), ...own])];
}
