import type { Peer, Route, Service, Traffic } from "@arctic/client";
import { agoText, bytesText } from "@arctic/client/portable";
import { colorOfState, type Paint } from "./color.ts";
import { yesNo } from "./format.ts";
import { fields, table } from "./table.ts";

/** Names of peers by their ids. */
export type NameById = ReadonlyMap<string, string>;

export function namesOf(peers: readonly Peer[]): NameById {
  return new Map(peers.map((peer) => [peer.id, peer.name]));
}

export function servicesTable(services: readonly Service[], names: NameById, paint?: Paint): string {
  if (services.length === 0)
    return "There are no services. Most sites need none: see arctic networks add and arctic access allow";
  return table(
    [
      { head: "name", cell: (service) => service.name },
      { head: "from", cell: (service) => nameOf(service.source_peer_id, names) },
      { head: "to", cell: (service) => nameOf(service.target_peer_id, names) },
      { head: "state", cell: (service) => service.state, color: colorOfState },
      { head: "approval", cell: ({ approval }) => (approval === "missing" ? approval : "") },
      { head: "interface", cell: interfaceText },
      { head: "routes", cell: (service) => String(service.routes.length), align: "right" },
      { head: "limit", cell: limitText, align: "right" },
      { head: "id", cell: (service) => service.id },
    ],
    services,
    paint,
  );
}

export function serviceText(service: Service, names: NameById): string {
  const head = fields([
    ["id", service.id],
    ["name", service.name],
    ["from", `${nameOf(service.source_peer_id, names)} (${service.source_peer_id})`],
    ["to", `${nameOf(service.target_peer_id, names)} (${service.target_peer_id})`],
    ["state", service.state],
    ["reason", service.reason],
    ["approval", service.approval === "missing" ? `missing: arctic services approve ${service.id}` : undefined],
    ["probe", service.probed_at && agoText(service.probed_at, Date.now())],
    ["answering peer", roleText(service)],
    ["TCP between peers", service.transport_type],
    ["interface", interfaceText(service)],
    ["parent interface", service.interface_parent],
    ["transparent", yesNo(service.fully_transparent)],
    ["follows the rules", yesNo(service.follows_rules)],
    ["limit", limitText(service)],
    ["created", service.created_at],
    ...(service.traffic === undefined ? [] : trafficPairs(service.traffic)),
  ]);
  return service.routes.length === 0 ? head : `${head}\n\n${routesTable(service.routes)}`;
}

export function routesTable(routes: readonly Route[]): string {
  if (routes.length === 0)
    return "There are no routes. To add one: arctic routes add --service SERVICE --dest-cidr CIDR";
  return table(
    [
      { head: "route", cell: (route) => String(route.route_id), align: "right" },
      { head: "priority", cell: (route) => String(route.priority), align: "right" },
      { head: "weight", cell: (route) => String(route.weight ?? ""), align: "right" },
      { head: "source", cell: (route) => route.source_cidr ?? "any" },
      { head: "destination", cell: (route) => route.dest_cidr ?? "any" },
    ],
    routes,
  );
}

function trafficPairs({ pegasus, tempest }: Traffic): [string, string][] {
  return [
    [
      "Pegasus (TCP)",
      `${pegasus.flows_open} flows open of ${pegasus.flows_total}, ${bytesText(pegasus.bytes_in)} from clients, ${bytesText(pegasus.bytes_out)} to clients`,
    ],
    [
      "Tempest (rest)",
      `${tempest.packets_in} packets (${bytesText(tempest.bytes_in)}) from clients, ${tempest.packets_out} packets (${bytesText(tempest.bytes_out)}) to clients`,
    ],
  ];
}

function nameOf(peerId: string, names: NameById): string {
  return names.get(peerId) ?? peerId;
}

function roleText(service: Service): string {
  switch (service.local_role) {
    case "entry":
      return "source: traffic enters here";
    case "exit":
      return "target: traffic leaves here";
    case "none":
      return "neither source nor target: use --peer to see the traffic at one of them";
  }
}

function interfaceText(service: Service): string {
  if (!service.requires_interface) return "-";
  const addresses = [service.desired_ipv4_cidr, service.desired_ipv6_cidr].filter((text) => text !== undefined);
  return addresses.length === 0 ? "from DHCP" : addresses.join(", ");
}

function limitText(service: Service): string {
  return service.bandwidth_limit_mbps === 0 ? "-" : `${service.bandwidth_limit_mbps} Mbit/s`;
}

export const KCP_NOTICE = "Arctic's own transport carries services with the transport kcp, and shows them as tcp";
