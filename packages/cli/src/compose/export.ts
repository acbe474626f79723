import type { Peer, Service } from "@arctic/client";
import { lanNameOf } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { accessOf, isAgent, wireguardKeyText } from "@arctic/planner";
import { exportedFailovers } from "../devices/compose-failovers.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { exportedNames } from "../names/compose-names.ts";
import type { ObservedAccess } from "./access-plan.ts";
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
    ...accessValue(access, names, leaveOut),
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

/** A date later than any real change. If two networks or devices conflict, the one with the later date loses. */
const LAST = "9999-12-31T00:00:00.000Z";

/**
 * Exports the access sections. Omits gateways that are not members, and networks and parts of rules that are not in
 * force.
 */
function accessValue(
  observed: Omit<ObservedAccess, "requiresApproval"> | undefined,
  names: ReadonlyMap<string, string>,
  leaveOut: (what: string) => void,
): ComposeValue {
  const all = observed?.networks ?? [];
  const usable = (observed?.devices ?? []).filter(({ name, peer_id }) => {
    if (!names.has(peer_id)) leaveOut(`the device ${name}, because its gateway is not a member`);
    return names.has(peer_id);
  });
  const access = accessOf(
    all.filter(({ peer_ids }) => peer_ids.some((id) => names.has(id))),
    (observed?.rules ?? []).map((rule) => ({ ...rule, is_expired: false })),
    // Export an expired device and its rules, unless an active network or device has taken its name or addresses.
    usable.map((device) => (device.is_expired ? { ...device, is_expired: false, changed_at: LAST } : device)),
    observed?.servers,
    observed?.delegatedGroups,
  );
  const devices = usable.flatMap((device) => {
    const { name } = device;
    const conflict = access.conflictOf(name) ?? access.conflictOf(lanNameOf(name));
    if (conflict !== undefined) {
      leaveOut(`the device ${name}, because it ${conflict}`);
      return [];
    }
    const { peer_id, public_key, groups, ...rest } = fieldsOf(POLICY_FIELDS.device, device);
    return {
      name,
      peer: names.get(peer_id),
      public_key: wireguardKeyText(public_key),
      ...rest,
      groups: groups.length === 0 ? undefined : groups,
    };
  });
  for (const { name, peer_ids } of all) {
    const absent = peer_ids.filter((id) => !names.has(id));
    const conflict = access.conflictOf(name);
    if (conflict !== undefined) leaveOut(`the network ${name}, because it ${conflict}`);
    else if (absent.length === peer_ids.length) leaveOut(`the network ${name}, because its gateway is not a member`);
    else for (const id of absent) leaveOut(`the gateway ${id} of the network ${name}, because it is not a member`);
  }
  const networks = access.networks
    .filter(({ device }) => device === undefined)
    .sort(byName)
    .map((network) => {
      const { peer_ids, groups, masquerade, ...rest } = fieldsOf(POLICY_FIELDS.network, network);
      const peers = peer_ids.flatMap((id) => names.get(id) ?? []);
      const gateways = peers.length === 1 && !peers.join().includes(",") ? { peer: peers[0] } : { peers };
      return {
        name: network.name,
        ...rest,
        ...gateways,
        groups: groups.length === 0 ? undefined : groups,
        masquerade: masquerade || undefined,
      };
    });
  const known = (side: readonly string[]) => side.filter((selector) => access.select(selector).addresses.length > 0);
  const rules = (observed?.rules ?? []).flatMap((given) => {
    const { name, from, to } = given;
    const rule = { name, ...fieldsOf(POLICY_FIELDS.rule, given), from: known(from), to: known(to) };
    const lost = [...from, ...to].filter((selector) => known([selector]).length === 0).join(", ");
    const isKept = rule.from.length > 0 && rule.to.length > 0;
    if (lost !== "")
      leaveOut(`${isKept ? "a part of " : ""}the rule ${name}, because no network of the file matches ${lost}`);
    return isKept ? rule : [];
  });
  const { etag: _, ...defaults } = observed?.deviceDefaults ?? {};
  const failovers = exportedFailovers(observed?.failovers ?? [], names, leaveOut);
  const optional = {
    ...(failovers.length > 0 && { failovers }),
    device_range: observed?.deviceRange,
    ...(Object.keys(defaults).length > 0 && { device_defaults: defaults }),
    ...(devices.length > 0 && { devices }),
    delegated_groups: observed?.delegatedGroups,
    ...exportedNames(observed ?? {}, access, leaveOut),
  };
  return networks.length + devices.length === 0 ? optional : { networks, ...optional, access: rules };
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

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0;
}
