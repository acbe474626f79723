/** Turns a WireGuard server's clients into a change set, and says what is left out. Pure. */

import type { Peer, PolicyChange } from "@arctic/client";
import { ALL, gatewaySelector, lanNameOf } from "@arctic/core/access";
import type { Cidr } from "@arctic/core/cidr";
import { formatCidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { nameLike } from "@arctic/core/internal";
import { contains, overlaps } from "@arctic/core/match";
import { dnsNameOf, shortNames } from "@arctic/planner";
import type { ObservedAccess } from "../access/observe.ts";
import { mistakeAt } from "./mistake.ts";
import type { ServerClient, ServerFile } from "./server-file.ts";

export interface ImportTarget {
  readonly gateway: Pick<Peer, "id" | "name">;
  readonly groups: string[];
  /** Whether to admit clients whose keys were revoked. */
  readonly reinstates: boolean;
  readonly cluster: ObservedAccess;
}

export interface ServerPlan {
  readonly changes: PolicyChange[];
  /** A sentence for each part of the file that is not carried over. */
  readonly omissions: string[];
}

const HOOK = "Arctic never runs these commands. Move their firewall and NAT rules to the host's own firewall";
const NO_DIALLING = "a gateway never dials a device, so the client must connect by itself";
const CONSEQUENCES: Readonly<Record<string, string>> = {
  PreUp: HOOK,
  PostUp: HOOK,
  PreDown: HOOK,
  PostDown: HOOK,
  Endpoint: NO_DIALLING,
  PersistentKeepalive: NO_DIALLING,
};

/** A client whose key is a device's already stays as it is. Throws a Failure if two clients have the same address. */
export function planServerImport(file: ServerFile, { gateway, groups, reinstates, cluster }: ImportTarget): ServerPlan {
  const { devices = [], revokedKeys = [], networks } = cluster;
  const deviceByKey = new Map(devices.map((device) => [device.public_key, device]));
  const revokedByKey = new Map(revokedKeys.map(({ public_key, device }) => [public_key, device]));
  const holderByAddress = new Map(devices.map(({ address, name }) => [address, `the device ${name}`]));
  const newName = nameAllocator(cluster, groups);
  const omissions = omissionsOf(file);
  const changes = file.clients.flatMap((client): PolicyChange[] => {
    const { line, publicKey: public_key, label } = client;
    const existing = deviceByKey.get(public_key);
    if (existing !== undefined) {
      if (existing.peer_id !== gateway.id)
        omissions.push(`${existing.name} (line ${line}): it is a device of another gateway`);
      return [];
    }
    if (revokedByKey.has(public_key) && !reinstates) {
      omissions.push(
        `${revokedByKey.get(public_key)} (line ${line}): its key was revoked. To admit such keys, add --reinstate`,
      );
      return [];
    }
    const { address, routed } = addressesOf(client, file);
    const holder = holderByAddress.get(address ?? "");
    if (holder !== undefined) throw mistakeAt(line, `this peer has the address ${address}, and so has ${holder}`);
    if (address !== undefined) holderByAddress.set(address, `the peer in line ${line}`);
    const name = newName(nameLike(label ?? "") ?? `client-${address?.replaceAll(".", "-") ?? line}`);
    const [network, ...more] = routed.flatMap((cidr) => {
      const why = whyNotRouted(cidr, networks);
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
      groups,
      description,
    };
    const device = { type: "device", name, value, if_new: true, reinstate: reinstates } as const;
    return client.isDisabled ? [device, { type: "suspension", name, value: {} }] : [device];
  });
  // While the old server runs, a network of the gateway can stand for its clients. The devices replace that network.
  const subnets = file.addresses
    .map((text) => networkOf(text) as Cidr)
    .filter(({ family, prefix }) => family === 4 && prefix < 32)
    .map(formatCidr);
  const replaced = networks.filter(
    ({ cidr, peer_ids }) => changes.length > 0 && subnets.includes(cidr) && peer_ids.join() === gateway.id,
  );
  const deletions = replaced.map(({ name, etag }) => ({ type: "network", name, value: null, if_match: etag }) as const);
  return { changes: [...deletions, ...changes], omissions };
}

/** The client's address is the first host in the server's subnet, even if it is written as `10.8.0.2/24`. */
function addressesOf({ allowedIps }: ServerClient, file: ServerFile): { address: string | undefined; routed: Cidr[] } {
  const subnets = file.addresses.flatMap((text) => networkOf(text) ?? []);
  const items = allowedIps.filter((text) => !isIpv6(text)).map((text) => ({ text, cidr: networkOf(text) as Cidr }));
  const hosts = items.filter(({ text, cidr }) => cidr.prefix === 32 || text !== formatCidr(cidr));
  const own =
    hosts.find(({ cidr }) => subnets.some((one) => contains(one, cidr))) ??
    hosts.find(({ cidr }) => cidr.prefix === 32);
  const routed: Cidr[] = [];
  for (const { cidr } of items.filter((item) => item !== own).sort((a, b) => a.cidr.prefix - b.cidr.prefix))
    if (!routed.some((wider) => wider.prefix > 0 && contains(wider, cidr))) routed.push(cidr);
  return { address: own?.text.split("/")[0], routed };
}

function whyNotRouted(routed: Cidr, networks: ObservedAccess["networks"]): string | undefined {
  if (routed.prefix === 0) return "a device cannot be a gateway to the internet";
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
  const own = addresses.filter((text) => !isIpv6(text)).map((text) => text.split("/")[0]);
  if (own.length > 0)
    omissions.push(
      `the server's own address ${own.join(", ")}: if clients use it, for example for DNS, see docs/tasks/migrate.md`,
    );
  if (clients.some(({ allowedIps }) => allowedIps.some(isIpv6)))
    omissions.push("the clients' IPv6 addresses and networks: Arctic carries only IPv4 for devices");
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
    ...rules.flatMap(({ from, to }) => [...from, ...to]),
  ]);
  return (wanted: string): string => {
    let name = wanted;
    for (let number = 2; taken.has(name) || taken.has(lanNameOf(name)); number += 1)
      name = `${wanted.slice(0, 54)}-${number}`;
    taken.add(name).add(lanNameOf(name));
    return name;
  };
}

/** Returns the commands that allow what a WireGuard server without a firewall allows. */
export function oldAccessLines({ gateway, groups: [group], cluster: { networks } }: ImportTarget): string[] {
  const lans = networks.filter(({ cidr }) => !cidr.endsWith("/0"));
  const hasLan = lans.some(({ peer_ids }) => peer_ids.includes(gateway.id));
  const internet = networks.find(({ cidr }) => cidr === "0.0.0.0/0")?.name;
  const peer = /^[\w.-]+$/.test(gateway.name) ? gateway.name : gateway.id;
  return [
    "The import adds no rule. For the access of a WireGuard server without a firewall:",
    ...(hasLan ? [] : [`  arctic networks add CIDR --peer ${peer}`]),
    `  arctic access allow --from ${group} --to all,${group},${gatewaySelector(dnsNameOf(gateway.name))}`,
    `  arctic access allow --from all --to ${group}`,
    "If the clients send all their traffic through the tunnel, also:",
    ...(internet ? [] : [`  arctic networks add 0.0.0.0/0 --peer ${peer} --name internet`]),
    `  arctic access allow --from ${group} --to ${internet ?? "internet"}`,
  ];
}
