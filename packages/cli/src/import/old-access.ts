/** The commands that give imported clients the access that their server gave them. Each runs as it is printed. Pure. */

import type { Network } from "@arctic/client";
import { dnsNameOf } from "@arctic/controlplane";
import { ALL, gatewaySelector } from "@arctic/core/access";
import { type Cidr, formatCidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { NOT_PUBLIC } from "@arctic/core/internal/base";
import { contains, overlaps } from "@arctic/core/match";
import { freeName } from "../access/flags.ts";
import type { ImportTarget } from "./server-plan.ts";

/** @param target with the cluster as it is after the import */
export function oldAccessLines(target: ImportTarget): string[] {
  const { gateway, groups, cluster } = target;
  const [group] = groups;
  const { networks, devices = [], servers = [] } = cluster;
  const lans = networks.filter(({ cidr }) => !cidr.endsWith("/0"));
  const own = lans.filter(({ peer_ids }) => peer_ids.includes(gateway.id));
  const peer = /^[\w.-]+$/.test(gateway.name) ? gateway.name : gateway.id;
  const all = lans.length > 0 ? [ALL] : [];
  const host = own.length > 0 ? [gatewaySelector(dnsNameOf(gateway.name))] : [];
  const names = [...networks, ...devices].flatMap(({ name, groups }) => [name, ...groups]).map((name) => ({ name }));
  const internet = networks.find(({ cidr }) => cidr === "0.0.0.0/0")?.name;
  const newInternet = freeName("internet", [...names, ...servers]);
  return [
    ...section("The import adds no rule. To allow the same access as a WireGuard server without a firewall:", [
      `access allow --from ${group} --to ${[...all, group, ...host].join()}`,
      ...all.map(() => `access allow --from all --to ${group}`),
    ]),
    ...section("If the clients use the gateway's LAN, also:", [
      ...unnamedLans(target, lans).map(
        ({ cidr, isBesideRouter }) => `networks add ${cidr} --peer ${peer}${isBesideRouter ? " --masquerade" : ""}`,
      ),
      ...own
        .filter(({ route_via, masquerade }) => route_via && !masquerade)
        .map(({ name }) => `networks update ${name} --masquerade`),
    ]),
    ...section("If the clients send all their traffic through the tunnel, also:", [
      ...(internet ? [] : [`networks add 0.0.0.0/0 --peer ${peer} --name ${newInternet}`]),
      `access allow --from ${group} --to ${internet ?? newInternet}`,
    ]),
  ];
}

function section(heading: string, commands: readonly string[]): string[] {
  return commands.length === 0 ? [] : [heading, ...commands.map((command) => `  arctic ${command}`)];
}

/** Returns the gateway's private subnets that could become networks. A router's uplink is left out. */
function unnamedLans({ addresses = [], cluster: { devices = [] } }: ImportTarget, networks: readonly Network[]) {
  const isRouter = addresses.some(({ has_default_route }) => !has_default_route);
  const taken = [
    ...networks.flatMap(({ cidr, as = cidr }) => [cidr, as]),
    ...devices.flatMap(({ address, network = [] }) => [`${address}/32`, network].flat()),
  ].flatMap((text) => parseCidr(text) ?? []);
  const isFree = (subnet: Cidr): boolean =>
    subnet.prefix < 31 &&
    NOT_PUBLIC.some((range) => contains(parseCidr(range) as Cidr, subnet)) &&
    !taken.some((one) => overlaps(one, subnet));
  const lans = addresses.flatMap(({ cidr, has_default_route: isBesideRouter }) => {
    const subnet = networkOf(cidr) as Cidr;
    return isFree(subnet) && !(isBesideRouter && isRouter) ? { cidr: formatCidr(subnet), isBesideRouter } : [];
  });
  return [...new Map(lans.map((lan) => [lan.cidr, lan])).values()];
}
