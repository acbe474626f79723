/** Records the packets that gateways send on their uplinks, and finds any that must not travel unencrypted. */
import { addressIn, familyOf, type Gateway, HOST, type Setup, siteOf, WEB } from "./model/layout.ts";
import {
  hasAddress,
  internetClients,
  isGateway,
  type Network,
  SERVICES,
  type State,
  visiblePrefix,
} from "./model/state.ts";
import { type Sites, shell } from "./sites.ts";

export interface Packet {
  readonly gateway: Gateway;
  readonly source: string;
  readonly destination: string;
  readonly protocol: string;
}

/**
 * Drops many of the data plane's own probes, but only a few tunnel packets. Packet duplication then starts, and the
 * replies to the test's probes still arrive.
 */
const LOSS = `iifname "c.wan0" meta l4proto udp @th,96,32 0x2112a442 numgen random mod 10 0 drop
  iifname "c.wan0" meta l4proto udp @th,64,32 0x04000000 numgen random mod 200 0 drop`;

/** Returns a function that lists the packets since its last call, each kind once. */
export async function watchWire(sites: Sites, setup: Setup): Promise<() => Promise<Packet[]>> {
  const sets = setup.hosts.flatMap(({ name }) =>
    ["ip", "ip6"].map((ip) => ({ gateway: name, ip, name: `${name}_${ip}` })),
  );
  const declarations = sets.map(
    ({ name, ip }) => `set ${name} { typeof ${ip} saddr . ${ip} daddr . meta l4proto; flags dynamic; }`,
  );
  const rules = sets.map(
    ({ gateway, name, ip }) => `iifname "${gateway}.wan0" add @${name} { ${ip} saddr . ${ip} daddr . meta l4proto }`,
  );
  const table = `table bridge watch {\n${declarations.join("\n")}\nchain sent {\ntype filter hook prerouting priority 0;
    ${setup.isLossy ? LOSS : ""}
    ip daddr 10.70.0.0/24 return\nip6 daddr { fd70::/64, fe80::/10, ff00::/8 } return\n${rules.join("\n")}\n}\n}`;
  await sites.inside("wire", "nft", "-f", await sites.file("watch.nft", table));
  return async () => {
    const flush = sets.map(({ name }) => `flush set bridge watch ${name}`).join("; ");
    const listed = await shell(sites, "wire", "nft list table bridge watch", `nft '${flush}'`);
    return [...listed.matchAll(/set (\w+)_ip6? \{[^}]*?elements = \{([^}]*)/g)].flatMap(([, gateway, all = ""]) =>
      all.split(",").map((element): Packet => {
        const [source = "", destination = "", protocol = ""] = element.trim().split(" . ");
        return { gateway: gateway as Gateway, source, destination, protocol };
      }),
    );
  };
}

/** Describes the packets that all of these states forbid, since the gateways may have acted on any of the states. */
export const clearPackets = (packets: readonly Packet[], states: readonly State[]): string[] =>
  packets
    .filter((packet) => states.every((state) => isForbidden(state, packet)))
    .map((one) => `in the clear: ${one.gateway} sent ${one.protocol} from ${one.source} to ${one.destination}`);

function isForbidden(state: State, { gateway, source, destination }: Packet): boolean {
  const isServed = destination === addressIn("10.71.3.", HOST.served);
  if (isServed && state.services.some((name) => SERVICES[name].entry === gateway)) return true;
  if (!isGateway(state, gateway)) return false;
  if (destination === WEB[familyOf(destination)])
    return internetClients(state).some((one) => one.network.site === siteOf(gateway) && hasAddress(one, source));
  // Other machines may also use the real addresses of a mapped network. So packets to those addresses are forbidden
  // only if they come from the gateway's networks, or if the mapped network is at the gateway's own site.
  const isFromNetwork = [...state.networks, ...state.devices].some(
    (one) => one.site === siteOf(gateway) && source.startsWith(one.real),
  );
  const hasDestination = (one: Network): boolean =>
    destination.startsWith(visiblePrefix(one)) ||
    (destination.startsWith(one.real) && (isFromNetwork || one.site === siteOf(gateway)));
  return [...state.networks, ...state.devices].some(hasDestination);
}
