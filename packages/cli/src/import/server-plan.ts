/** Turns a WireGuard server's clients into a change set, and says what is left out. Pure. */

import type { Network, Peer, PolicyChange } from "@arctic/client";
import { shortNames } from "@arctic/controlplane";
import { ALL, lanNameOf } from "@arctic/core/access";
import type { Cidr } from "@arctic/core/cidr";
import { formatCidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { isClientIpv6, nameLike, selectorsOf } from "@arctic/core/internal";
import { contains, overlaps } from "@arctic/core/match";
import { nameFrom } from "../access/flags.ts";
import type { ObservedAccess } from "../access/observe.ts";
import { hostNetworkName } from "../access/own-address.ts";
import { failureAt } from "./failure-at.ts";
import type { ServerClient, ServerFile } from "./server-file.ts";

export interface ImportTarget {
  readonly gateway: Pick<Peer, "id" | "name">;
  readonly groups: string[];
  /** Whether to admit clients whose keys were revoked. */
  readonly reinstates: boolean;
  readonly cluster: ObservedAccess;
  /** The gateway's addresses, except on tunnels. */
  readonly addresses: readonly HostAddress[];
}

export interface HostAddress {
  /** With its prefix length. */
  readonly cidr: string;
  readonly link: string;
  readonly has_default_route: boolean;
}

export interface ServerPlan {
  readonly changes: PolicyChange[];
  /** A sentence for each part of the file that is not carried over. */
  readonly omissions: string[];
}

const MULTICAST = parseCidr("224.0.0.0/4") as Cidr;
const HOOK = "Arctic never runs these commands. Move their firewall and NAT rules to the host's own firewall";
const CONSEQUENCES: Readonly<Record<string, string>> = {
  PreUp: HOOK,
  PostUp: HOOK,
  PreDown: HOOK,
  PostDown: HOOK,
  Endpoint: "a gateway never dials a device, so the client must connect by itself",
};

/**
 * A client whose key is a device's already stays as it is. Throws a Failure if a client has addresses of another client or
 * of a LAN, or if the file does not tell its address.
 */
export function planServerImport(file: ServerFile, target: ImportTarget): ServerPlan {
  const { gateway, groups, reinstates, cluster } = target;
  const { devices = [], revokedKeys = [], networks } = cluster;
  const deviceByKey = new Map(devices.map((device) => [device.public_key, device]));
  const revokedByKey = new Map(revokedKeys.map(({ public_key, device }) => [public_key, device]));
  const holderByAddress = new Map(devices.map(({ address, name }) => [address, `the device ${name}`]));
  const newName = nameAllocator(cluster, groups);
  const omissions = omissionsOf(file);
  const replaced = standInsOf(file, target);
  const lasting = networks.filter((network) => !replaced.includes(network));
  const routedByLine = new Map<number, readonly Cidr[]>();
  const changes = file.clients.flatMap((client): PolicyChange[] => {
    const { line, publicKey: public_key, label } = client;
    const existing = deviceByKey.get(public_key);
    if (existing !== undefined) {
      if (existing.peer_id !== gateway.id)
        omissions.push(`${existing.name} (line ${line}): it is a device of another gateway`);
      return [];
    }
    const revoked = revokedByKey.get(public_key);
    if (revoked !== undefined && !reinstates) {
      omissions.push(`${revoked} (line ${line}): its key was revoked. To admit such keys, add --reinstate`);
      return [];
    }
    const { address, routed } = addressesOf(client, file);
    const holder = holderByAddress.get(address ?? "");
    if (holder !== undefined) throw failureAt(line, `this peer's address ${address} is also used by ${holder}`);
    if (address !== undefined) holderByAddress.set(address, `the peer in line ${line}`);
    const taken = address === undefined ? undefined : lanWith(address, lasting, target);
    if (taken !== undefined)
      throw failureAt(
        line,
        `this peer's address ${address} overlaps ${taken}, and Arctic does not answer ARP for devices. Give such clients new files with arctic devices add`,
      );
    const [otherLine] =
      [...routedByLine].find(([, cidrs]) =>
        cidrs.some((one) => routed.some((own) => own.prefix > 0 && overlaps(one, own))),
      ) ?? [];
    if (otherLine !== undefined)
      throw failureAt(
        line,
        `this peer's AllowedIPs overlap those of the peer in line ${otherLine}: give each network to one peer`,
      );
    if (routed.length > 0)
      routedByLine.set(
        line,
        routed.filter(({ prefix }) => prefix > 0),
      );
    const ipv6 = client.allowedIps.filter(isIpv6).map(hostOrNetwork).filter(isClientIpv6);
    const name = newName(nameLike(label ?? "") ?? `client-${address?.replaceAll(".", "-") ?? line}`);
    if (address === undefined && routed.length === 0)
      omissions.push(
        `the file of ${name} (line ${line}): it has no IPv4 address, so it needs a new one: arctic devices update ${name} --new-key`,
      );
    const [network, ...more] = routed.flatMap((cidr) => {
      const why = whyNotRouted(cidr, lasting);
      if (why !== undefined) omissions.push(`${formatCidr(cidr)} behind ${name}: ${why}`);
      return why === undefined ? formatCidr(cidr) : [];
    });
    const description = label?.toLowerCase() === name ? undefined : label;
    const value = {
      peer_id: gateway.id,
      public_key,
      address,
      network,
      more_networks: more.length > 0 ? more : undefined,
      refused_ipv6: ipv6.length > 0 ? ipv6 : undefined,
      keepalive_s: client.keepaliveS,
      groups,
      description,
    };
    const device = { type: "device", name, value, if_new: true, reinstate: reinstates } as const;
    return client.isDisabled ? [device, { type: "suspension", name, value: {} }] : [device];
  });
  if (changes.length === 0) return { changes, omissions };
  const deletions = replaced.map(({ name, etag }) => ({ type: "network", name, value: null, if_match: etag }) as const);
  // Only the first import keeps the server's address, so that a later one does not undo the operator's deletion.
  const isFirst = file.clients.every(({ publicKey }) => !deviceByKey.has(publicKey));
  const own = (isFirst ? file.addresses.filter((text) => !isIpv6(text)) : []).flatMap((text): PolicyChange[] => {
    const [address = "", length] = text.split("/");
    const holder = holderOf(address, lasting, target, holderByAddress);
    if (holder !== undefined) {
      if (holder !== "") omissions.push(`the server's own address ${address}: ${holder}`);
      return [];
    }
    const value = {
      cidr: `${address}/32`,
      peer_ids: [gateway.id],
      own_address: true,
      own_prefix_length: Math.max(8, Number(length)),
    };
    return [{ type: "network", name: newName(hostNetworkName(nameFrom(gateway.name, "server"))), value, if_new: true }];
  });
  return { changes: [...deletions, ...own, ...changes], omissions };
}

/**
 * While the old server runs, a network of the gateway can stand for its clients, and the devices replace that network. A
 * network in which the gateway has a wired address is a real LAN.
 */
function standInsOf({ addresses: own }: ServerFile, { gateway, cluster, addresses = [] }: ImportTarget): Network[] {
  const subnets = own
    .map((text) => networkOf(text) as Cidr)
    .filter(({ family, prefix }) => family === 4 && prefix < 32);
  const wired = addresses.flatMap(({ cidr }) => networkOf(cidr) ?? []).filter(({ prefix }) => prefix < 32);
  const ofTunnel = subnets.filter((subnet) => !wired.some((lan) => overlaps(lan, subnet))).map(formatCidr);
  return cluster.networks.filter(({ cidr, peer_ids }) => ofTunnel.includes(cidr) && peer_ids.join() === gateway.id);
}

/** Describes the network or the gateway's LAN that contains an address. */
function lanWith(address: string, networks: readonly Network[], { addresses = [] }: ImportTarget): string | undefined {
  const host = parseCidr(`${address}/32`) as Cidr;
  const network = networks.find(({ cidr, as = cidr }) => !as.endsWith("/0") && contains(parseCidr(as) as Cidr, host));
  const lan = addresses.find(({ cidr }) => contains(networkOf(cidr) as Cidr, host));
  return network === undefined ? lan && `the subnet of ${lan.link}` : `the network ${network.name}`;
}

/** Says why the gateway cannot take the server's address. Returns an empty text if the gateway has it in a network already. */
function holderOf(
  address: string,
  networks: readonly Network[],
  target: ImportTarget,
  clients: ReadonlyMap<string, string>,
): string | undefined {
  if (networks.some(({ cidr, peer_ids }) => cidr === `${address}/32` && peer_ids.includes(target.gateway.id)))
    return "";
  const holder = clients.get(address) ?? lanWith(address, networks, target);
  return holder && `it belongs to ${holder}`;
}

/** A single address that is written with its subnet's length stands for that address. */
function hostOrNetwork(text: string): string {
  return text === formatCidr(networkOf(text) as Cidr) ? text : text.replace(/\/.*/, "/128");
}

/** The client's address is the first host in the server's subnet, even if it is written as `10.8.0.2/24`. */
function addressesOf(
  { allowedIps, line }: ServerClient,
  file: ServerFile,
): { address: string | undefined; routed: Cidr[] } {
  const subnets = file.addresses.flatMap((text) => networkOf(text) ?? []);
  const items = allowedIps.filter((text) => !isIpv6(text)).map((text) => ({ text, cidr: networkOf(text) as Cidr }));
  const servers = file.addresses.flatMap((text) => parseCidr(text.replace(/\/.*/, "/32")) ?? []);
  const isServer = (text: string): boolean => file.addresses.some((one) => one.split("/")[0] === text.split("/")[0]);
  const hosts = items.filter(({ text, cidr }) => (cidr.prefix === 32 || text !== formatCidr(cidr)) && !isServer(text));
  // A block inside the subnet, such as 10.8.0.5/30, is a network: the client may use any of its addresses.
  const isOwn = ({ cidr }: (typeof items)[number]): boolean =>
    cidr.prefix === 32 ? subnets.some((one) => contains(one, cidr)) : servers.some((one) => contains(cidr, one));
  const own = hosts.find(isOwn) ?? hosts.find(({ cidr }) => cidr.prefix === 32);
  const wide = items.find(({ cidr }) => cidr.prefix === 0 || servers.some((one) => contains(cidr, one)));
  if (own === undefined && wide !== undefined)
    throw failureAt(
      line,
      `this peer's AllowedIPs have ${wide.text}, which does not tell the client's address: replace that item by the Address in the client's file, with /32`,
    );
  const routed: Cidr[] = [];
  for (const { cidr } of items.filter((item) => item !== own).sort((a, b) => a.cidr.prefix - b.cidr.prefix))
    if (!routed.some((wider) => wider.prefix > 0 && contains(wider, cidr))) routed.push(cidr);
  return { address: own?.text.split("/")[0], routed };
}

function whyNotRouted(routed: Cidr, networks: ObservedAccess["networks"]): string | undefined {
  if (routed.prefix === 0) return "a device cannot be a gateway to the internet";
  if (contains(MULTICAST, routed)) return "Arctic carries no multicast";
  const other = networks.find(({ cidr, as = cidr }) => !as.endsWith("/0") && overlaps(parseCidr(as) as Cidr, routed));
  return other && `it overlaps the network ${other.name}, which Arctic carries already`;
}

const isIpv6 = (text: string): boolean => text.includes(":");

function omissionsOf({ ignored, addresses, clients }: ServerFile): string[] {
  const byConsequence = Map.groupBy(ignored, ({ key }) => CONSEQUENCES[key] ?? "Arctic sets up its own interface");
  const omissions = [...byConsequence].map(
    ([consequence, settings]) =>
      `${shortNames(settings.map(({ key, line }) => `${key} (line ${line})`))}: ${consequence}`,
  );
  if (addresses.length === 0)
    omissions.push(
      "the server's own address: the file has no Address. If clients use that address, for example for DNS, add the line",
    );
  if (clients.some(({ allowedIps }) => allowedIps.some(isIpv6)))
    omissions.push("IPv6 inside the tunnel: the gateway refuses it, so programs fall back to IPv4");
  // The file shows neither the host's firewall nor its programs.
  omissions.push(
    "any port forward from the internet to a client: let a reverse proxy on the gateway connect to the client instead",
    "the interface's name: a program or a firewall rule that names the old interface must name arctic-dev instead",
  );
  return omissions;
}

/** Returns a function that numbers a name which is in use. A name in a rule counts, because the import must allow nothing. */
function nameAllocator({ networks, devices = [], servers = [], rules }: ObservedAccess, groups: readonly string[]) {
  const taken = new Set([
    ALL,
    ...groups,
    ...[...networks, ...devices].flatMap((item) => [item.name, ...item.groups]),
    ...networks.flatMap(({ first_name }) => first_name ?? []),
    ...servers.map(({ name }) => name),
    ...rules.flatMap(selectorsOf),
  ]);
  return (wanted: string): string => {
    let name = wanted;
    for (let number = 2; taken.has(name) || taken.has(lanNameOf(name)); number += 1)
      name = `${wanted.slice(0, 54)}-${number}`;
    taken.add(name).add(lanNameOf(name));
    return name;
  };
}
