/** The interfaces of the gateways, and the commands with which a network manager changes them. */
import type { Gateways } from "@arctic/testkit/sites/gateways.ts";
import type { Gateway } from "@arctic/testkit/sites/sites.ts";
import { cableCommands, LANS, macOf, type Sites, shell, UPLINKS } from "@arctic/testkit/sites/sites.ts";
import type { HostEvent } from "./events.ts";
import { MACHINES, MAPPED_LANS, MASQUERADED_LAN, ROUTED_LANS, SECOND_UPLINKS, SERVICE } from "./layout.ts";

export interface Interface {
  readonly name: string;
  readonly bridge: string;
  /** The first three bytes of each /24 subnet. */
  readonly subnets: readonly [string, ...string[]];
  /** The last byte of the gateway's addresses. */
  host: number;
  readonly mac: string;
  /** The arguments of `ip route` for the static routes. */
  readonly routes: readonly string[];
}

/** The first new address. The addresses below it belong to the machines. */
const FIRST_NEW_HOST = 101;

/** The interfaces of both gateways in one copy of the sites. */
export class Interfaces {
  readonly #sites: Sites;
  readonly #gateways: Gateways;
  readonly #byGateway = { entry: interfacesOf("entry"), exit: interfacesOf("exit") };

  constructor(sites: Sites, gateways: Gateways) {
    this.#sites = sites;
    this.#gateways = gateways;
  }

  /** Adds the LAN's other networks to a gateway that `wireUp` has configured, and its second uplink if wanted. */
  async complete(gateway: Gateway, hasTwoUplinks: boolean): Promise<void> {
    const { first, second, lan } = this.#byGateway[gateway];
    await shell(this.#sites, gateway, "ip route delete default", ...configuration(first), ...configuration(lan));
    // No network manager restores this route. Once an event has removed it, the LAN's own route must take over.
    await shell(this.#sites, gateway, `ip route add ${LANS[gateway]}.10 dev ${lan.name}`);
    if (hasTwoUplinks) await shell(this.#sites, gateway, ...this.#creation(gateway, second), ...configuration(second));
  }

  /** The interface that an event changes. */
  affectedBy({ gateway, role }: HostEvent): Interface {
    return this.#byGateway[gateway][role === "lan" ? "lan" : "first"];
  }

  async begin(event: HostEvent): Promise<void> {
    const { gateway, role, change } = event;
    const { name, routes } = this.affectedBy(event);
    const commands = {
      "down-up": [`ip link set ${name} down`],
      "address-returns": [`ip -4 address flush dev ${name}`],
      "route-returns": routes.map((route) => `ip route delete ${route} dev ${name}`),
      "new-address": [`ip -4 address flush dev ${name}`],
      recreated: [`ip link delete ${name}`],
    };
    await shell(this.#sites, gateway, ...commands[change]);
    if (role === "one-of-two") await this.#gateways.reroute(gateway, addressOn(this.#byGateway[gateway].second));
  }

  async end(event: HostEvent): Promise<void> {
    const { gateway, role, change } = event;
    const affected = this.affectedBy(event);
    if (change === "new-address") affected.host = Math.max(FIRST_NEW_HOST, affected.host + 1);
    const creation = change === "recreated" ? this.#creation(gateway, affected) : [];
    await shell(this.#sites, gateway, ...creation, ...configuration(affected));
    if (role === "lan")
      await shell(this.#sites, MACHINES[gateway], `ip route replace default via ${addressOn(affected)}`);
    else await this.#gateways.reroute(gateway, addressOn(affected));
  }

  #creation(gateway: Gateway, { name, mac, bridge }: Interface): string[] {
    return [
      ...cableCommands(this.#sites, gateway, name, mac),
      `ip -n ${this.#sites.name("wire")} link set ${gateway}.${name} master ${bridge}`,
    ];
  }
}

function interfacesOf(gateway: Gateway): Record<"first" | "second" | "lan", Interface> {
  const uplink = (name: string, bridge: string, subnet: string, metric: number): Interface => ({
    name,
    bridge,
    subnets: [subnet],
    host: 2,
    mac: macOf(`${subnet}.2`),
    routes: [`default via ${subnet}.1 metric ${metric}`],
  });
  const routed = [ROUTED_LANS[gateway], ...(gateway === "exit" ? [MASQUERADED_LAN, SERVICE.servers] : [])];
  return {
    first: uplink("eth0", `wan-${gateway}`, UPLINKS[gateway], 100),
    second: uplink("eth1", `wan2-${gateway}`, SECOND_UPLINKS[gateway], 200),
    lan: {
      name: "lan0",
      bridge: `lan-${gateway}`,
      subnets: [LANS[gateway], MAPPED_LANS[gateway].real],
      host: 1,
      mac: macOf(`${LANS[gateway]}.1`),
      routes: routed.map((subnet) => `${subnet}.0/24 via ${LANS[gateway]}.10`),
    },
  };
}

const addressOn = ({ subnets, host }: Interface): string => `${subnets[0]}.${host}`;

/** Restores whatever the interface lacks, and leaves the rest alone. */
function configuration({ name, subnets, host, routes }: Interface): string[] {
  return [
    `ip link set ${name} up`,
    ...subnets.map((subnet) => `ip address replace ${subnet}.${host}/24 dev ${name}`),
    ...routes.map((route) => `ip route replace ${route} dev ${name}`),
  ];
}
