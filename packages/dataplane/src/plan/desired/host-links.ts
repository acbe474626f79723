import { isContainerBridge } from "@arctic/core/internal/base";
import * as z from "zod";
import { type Cidr, type IpAddress, isInCidr, networkOf, parseAddress } from "../../base/addresses/cidr.ts";
import { entriesOf, lenient, listFrom } from "../../base/linux/tool-json.ts";
import { ALIAS_PREFIX } from "./names.ts";

/** A network interface of the host. This includes the interfaces that the data plane created. */
export interface HostLink {
  readonly name: string;
  readonly kind: string;
  readonly isUp: boolean;
  /** Whether the interface has a carrier: a cable, or another host at its other end. */
  readonly hasCarrier: boolean;
  readonly isLoopback: boolean;
  readonly mtu: number;
  readonly mac: string;
  /** Its root queueing discipline. */
  readonly qdisc: string;
  /** Whether the data plane created the interface, according to its alias. */
  readonly isOurs: boolean;
  readonly alias: string;
  /** The bridge or bond that this interface is a port of. */
  readonly master?: string | undefined;
  /** The lower interface of a MACVLAN or VXLAN device. */
  readonly lower?: string | undefined;
  readonly vxlan?: { readonly vni: number; readonly local: string; readonly remote: string; readonly port: number };
  readonly addresses: readonly HostAddress[];
}

export interface HostAddress {
  /** The address with its prefix length. */
  readonly cidr: string;
  readonly dadFailed: boolean;
  /** Whether the kernel or a router advertisement created the address. */
  readonly isAutomatic: boolean;
  /** Present if the kernel chooses the address as a source only when it has no other. */
  readonly isDeprecated?: true;
}

const text = lenient(z.string());
const number = lenient(z.int());

const linkSchema = z.object({
  ifname: z.string(),
  link: text,
  master: text,
  flags: z.array(z.string()).catch([]),
  mtu: z.int().catch(0),
  qdisc: text,
  address: text,
  ifalias: text,
  linkinfo: lenient(
    z.object({
      info_kind: text,
      info_data: lenient(z.object({ id: number, link: text, local6: text, remote6: text, port: number })),
    }),
  ),
  addr_info: z.unknown().optional(),
});

const addressSchema = z.object({
  local: z.string(),
  prefixlen: z.int(),
  dadfailed: lenient(z.boolean()),
  deprecated: lenient(z.boolean()),
  dynamic: lenient(z.boolean()),
  protocol: text,
});

/** Parses `ip -d -j addr`. */
export function linksFromIp(json: string): HostLink[] {
  return listFrom(linkSchema, json).map(linkFrom);
}

/**
 * Whether the name is safe as one word in an `ip` command and inside quotes for `nft`. Linux allows other names too.
 */
export const isPlainName = (name: string): boolean => /^[^\s"'\\*#]+$/.test(name);

/** The names that container engines and libvirt give to their other interfaces. */
const CONTAINER_LINKS = /^(docker|podman|cni|cbr|flannel|cali|cilium|lxc|virbr|vnet|veth)/;

export const isContainerLink = ({ name }: HostLink): boolean => isContainerBridge(name) || CONTAINER_LINKS.test(name);

/** The interface's addresses, except link-local addresses. */
export const addressesOn = ({ addresses }: HostLink): IpAddress[] =>
  addresses.flatMap(({ cidr }) =>
    /^(fe80:|169\.254\.)/.test(cidr) ? [] : (parseAddress(cidr.replace(/\/.*/, "")) ?? []),
  );

/**
 * Whether other machines may be behind the interface. A bridge port does not count, because it forwards nothing itself.
 */
export const mayLeadOutward = (link: HostLink): boolean =>
  mayBringTraffic(link) && link.master === undefined && !isContainerLink(link);

/** Whether the interface belongs to the host's own networking: it is neither loopback nor created by the data plane. */
export const isForeignLink = (link: HostLink): boolean => !link.isOurs && !link.isLoopback;

/**
 * Whether an interface with one of the data plane's names may belong to the data plane. A new interface gets its alias
 * in a second step, but before its addresses.
 */
export const mayBeOurs = (link: HostLink): boolean =>
  link.isOurs || (link.alias === "" && addressesOn(link).length === 0);

/** Whether the interface is a WireGuard or TUN device of any program. */
export const isTunnelLink = ({ kind }: HostLink): boolean => kind === "tun" || kind === "wireguard";

export const vrfsOf = (links: readonly HostLink[]): HostLink[] =>
  links.filter(({ kind, name }) => kind === "vrf" && isPlainName(name));

/** Whether clients or servers may be behind the interface. */
export const mayBringTraffic = (link: HostLink): boolean =>
  link.isUp && isForeignLink(link) && !isTunnelLink(link) && isPlainName(link.name);

/** The networks that the host is connected to through its foreign interfaces. */
export function connectedNetworksOf(links: readonly HostLink[]): { link: HostLink; network: Cidr }[] {
  return links.filter(isForeignLink).flatMap((link) => {
    const networks = link.addresses.flatMap(({ cidr }) => networkOf(cidr) ?? []);
    return networks.map((network) => ({ link, network }));
  });
}

/** Returns the foreign interface whose network contains the address. The longest prefix wins. */
export function linkInNetworkOf(links: readonly HostLink[], addressText: string): HostLink | undefined {
  const address = parseAddress(addressText);
  if (address === undefined) return undefined;
  return connectedNetworksOf(links)
    .filter(({ network }) => isInCidr(network, address))
    .sort((a, b) => b.network.prefix - a.network.prefix)[0]?.link;
}

/** The IPv4 address on each service's own interface, by service id. The interface's alias contains the id. */
export function addressesByService(links: readonly HostLink[]): ReadonlyMap<string, string> {
  return new Map(
    links.flatMap(({ kind, isOurs, alias, addresses }): [string, string][] => {
      const own = addresses.find(({ cidr }) => !cidr.includes(":"));
      return own === undefined || !isOurs || kind !== "macvlan" ? [] : [[alias.slice(ALIAS_PREFIX.length), own.cidr]];
    }),
  );
}

function linkFrom(raw: z.infer<typeof linkSchema>): HostLink {
  const alias = raw.ifalias ?? "";
  const lower = raw.link ?? raw.linkinfo?.info_data?.link;
  const data = raw.linkinfo?.info_data;
  const kind = raw.linkinfo?.info_kind ?? "";
  return {
    name: raw.ifname,
    kind,
    isUp: raw.flags.includes("UP"),
    hasCarrier: raw.flags.includes("LOWER_UP"),
    isLoopback: raw.flags.includes("LOOPBACK"),
    mtu: raw.mtu,
    mac: raw.address ?? "",
    qdisc: raw.qdisc ?? "",
    isOurs: alias.startsWith(ALIAS_PREFIX),
    alias,
    master: raw.master,
    lower,
    ...(kind === "vxlan"
      ? { vxlan: { vni: data?.id ?? 0, local: data?.local6 ?? "", remote: data?.remote6 ?? "", port: data?.port ?? 0 } }
      : {}),
    addresses: entriesOf(addressSchema, raw.addr_info).map((entry) => ({
      cidr: `${entry.local}/${entry.prefixlen}`,
      dadFailed: entry.dadfailed === true,
      isAutomatic: entry.dynamic === true || (entry.protocol ?? "").startsWith("kernel"),
      ...(entry.deprecated === true ? { isDeprecated: true as const } : {}),
    })),
  };
}
