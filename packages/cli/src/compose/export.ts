import type { Peer, Service } from "@arctic/client";
import { isAgent } from "@arctic/controlplane";
import type { ObservedAccess } from "../access/observe.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { byName, exportedAccess } from "./policy/export.ts";
import { escapeVariables } from "./variables.ts";

/** The value of a compose file, ready for YAML or JSON. */
export type ComposeValue = Record<string, unknown>;

/**
 * Builds the compose file for a running cluster. Throws a Failure if a compose file cannot describe the cluster.
 * @param leaveOut called with a description of each item that the file cannot hold
 */
export function composeFrom(
  peers: readonly Peer[],
  services: readonly Service[],
  license: string | undefined,
  access?: Omit<ObservedAccess, "requiresApproval">,
  leaveOut: (what: string) => void = () => {},
): ComposeValue {
  const members = peers.filter(isAgent).sort(byName);
  requireUniqueNames("peer", members);
  requireUniqueNames("service", services);
  const names = new Map(members.map((peer) => [peer.id, peer.name]));
  const server = entryOf(members, "server");
  const fallback = entryOf(members, "fallback");
  const isDashboardOff = members.length > 0 && members.every(({ dashboard }) => dashboard === false);
  const features = {
    ...(isDashboardOff ? { webui: false } : {}),
    ...(server?.is_relay === true ? { stun: true } : {}),
  };
  const serverValue = {
    ...(server === undefined ? {} : { peer: server.name }),
    ...(fallback === undefined ? {} : { fallback_peer: fallback.name }),
    ...(Object.keys(features).length === 0 ? {} : { features }),
  };
  const value = {
    version: "v1",
    revision: access?.status?.revision,
    license,
    ...(Object.keys(serverValue).length === 0 ? {} : { server: serverValue }),
    peers: members.map((peer) => ({
      name: peer.name,
      description: peer.description || undefined,
      address: addressOf(peer),
      addresses: decidedAddressesOf(peer),
      ...(peer.api_access === "full" ? {} : { api_access: peer.api_access }),
      ...(peer.dashboard === false && !isDashboardOff ? { dashboard: false } : {}),
      ...(peer.is_relay === (features.stun === true && (peer === server || peer === fallback))
        ? {}
        : { relay: peer.is_relay }),
    })),
    ...exportedAccess(access, names, leaveOut),
    services: [...services].sort(byName).flatMap((service) => {
      const source = names.get(service.source_peer_id);
      const target = names.get(service.target_peer_id);
      if (source !== undefined && target !== undefined) return [serviceValue(service, source, target)];
      leaveOut(`the service ${service.name}, because its target is not a member`);
      return [];
    }),
  };
  // The round trip through JSON also removes undefined fields.
  return JSON.parse(JSON.stringify(value), (_, text) => (typeof text === "string" ? escapeVariables(text) : text));
}

function serviceValue(service: Service, source: string, target: string): ComposeValue {
  if (!service.requires_interface && service.routes.length === 0) {
    throw new Failure(
      EXIT.general,
      "NOT_EXPORTABLE",
      `the service ${service.name} has neither a route nor an interface.`,
      {
        next: `A compose file needs one of them. Add a route with arctic routes add, or run: arctic services delete ${service.id}`,
      },
    );
  }
  const { desired_ipv4_cidr: ipv4, desired_ipv6_cidr: ipv6, interface_parent: parent } = service;
  const hasInterface = service.requires_interface || (ipv4 ?? ipv6 ?? parent) !== undefined;
  return {
    name: service.name,
    source_peer: source,
    target_peer: target,
    transport_type: service.transport_type,
    ...(service.fully_transparent ? { fully_transparent: true } : {}),
    ...(service.follows_rules ? {} : { follows_rules: false }),
    ...(hasInterface ? { interface: { enabled: service.requires_interface, ipv4, ipv6, parent } } : {}),
    ...(service.bandwidth_limit_mbps === 0 ? {} : { qos: { bandwidth_limit_mbps: service.bandwidth_limit_mbps } }),
    ...(service.routes.length === 0
      ? {}
      : {
          routes: service.routes.map(({ priority, weight, source_cidr, dest_cidr }) => ({
            priority,
            weight,
            source_cidr,
            dest_cidr,
          })),
        }),
  };
}

/** Returns the peer with the latest claim to the role. */
function entryOf(peers: readonly Peer[], role: "server" | "fallback"): Peer | undefined {
  return peers
    .filter((peer) => peer.entry?.role === role)
    .sort((a, b) => (b.entry?.claimed_at ?? "").localeCompare(a.entry?.claimed_at ?? ""))[0];
}

function addressOf(peer: Peer): string {
  const address = peer.address ?? peer.addresses[0];
  if (address !== undefined) return address;
  throw new Failure(EXIT.general, "NOT_EXPORTABLE", `${peer.name} (${peer.id}) has no address.`, {
    next: `Set one: arctic peers update ${peer.id} --address HOST:PORT`,
  });
}

/** Returns the addresses that an operator has set, or `undefined` if the field `address` already says the same. */
function decidedAddressesOf(peer: Peer): readonly string[] | "auto" | undefined {
  if (peer.fixed_addresses?.length === 0) return "auto";
  const addresses = peer.fixed_addresses ?? peer.addresses;
  return addresses.length === 0 || addresses.join() === addressOf(peer) ? undefined : addresses;
}

function requireUniqueNames(
  what: "peer" | "service",
  items: readonly { readonly id: string; readonly name: string }[],
): void {
  const seen = new Map<string, string>();
  for (const { id, name } of items) {
    const other = seen.get(name);
    if (other !== undefined) {
      throw new Failure(EXIT.general, "NOT_EXPORTABLE", `the ${what}s ${other} and ${id} are both named "${name}".`, {
        next: `A compose file needs unique names. Rename one: arctic ${what}s update ${id} --name NAME`,
      });
    }
    seen.set(name, id);
  }
}
