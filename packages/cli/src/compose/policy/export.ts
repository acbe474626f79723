/** Writes the sections of a compose file that hold the policy. Pure. */

import type { DelegationInput, Failover } from "@arctic/client";
import { EVERY_ACCOUNT, valueOfDelegation } from "@arctic/client/schema";
import { accessOf, portableRule, wireguardKeyText } from "@arctic/controlplane";
import type { Access } from "@arctic/core/access";
import { DEFAULT_CLUSTER_DOMAIN, lanNameOf } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import type { ObservedAccess } from "../../access/observe.ts";
import type { AccessSections } from "./schema.ts";

/** A date later than any real change. If two networks or devices conflict, the one with the later date loses. */
const LAST = "9999-12-31T00:00:00.000Z";

/**
 * Exports the access sections. Omits gateways that are not members, and networks and parts of rules that are not in
 * force.
 */
export function exportedAccess(
  observed: Omit<ObservedAccess, "requiresApproval"> | undefined,
  names: ReadonlyMap<string, string>,
  leaveOut: (what: string) => void,
): Record<string, unknown> {
  const { delegated_groups, empty_groups = [] } = observed?.status ?? {};
  const all = observed?.networks ?? [];
  const usable = (observed?.devices ?? []).filter(({ name, peer_id, person }) => {
    if (person !== undefined) return false;
    if (!names.has(peer_id)) leaveOut(`the device ${name}, because its gateway is not a member`);
    return names.has(peer_id);
  });
  const access = accessOf(
    all.filter(({ peer_ids }) => peer_ids.some((id) => names.has(id))),
    (observed?.rules ?? []).map((rule) => ({ ...rule, is_expired: false })),
    // Export an expired device and its rules, unless an active network or device has taken its name or addresses.
    usable.map((device) => (device.is_expired ? { ...device, is_expired: false, changed_at: LAST } : device)),
    observed?.servers,
    delegated_groups,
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
      expires_at: (device.suspension ?? device).expires_at,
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
  const rules = (observed?.rules ?? []).flatMap((given) => {
    const { name } = given;
    const { rule, lost, idle } = portableRule({ name, ...fieldsOf(POLICY_FIELDS.rule, given) }, access, empty_groups);
    if (lost.length > 0)
      leaveOut(
        `${rule ? "a part of " : ""}the rule ${name}, because no network of the file matches ${lost.join(", ")}`,
      );
    if (idle.length > 0)
      leaveOut(`the exception of ${idle.join(", ")} from the rule ${name}, because it lies in neither side`);
    return rule ?? [];
  });
  const { etag: _, ...defaults } = observed?.deviceDefaults ?? {};
  const failovers = exportedFailovers(observed?.failovers ?? [], names, leaveOut);
  const exported = new Set(devices.map(({ name }) => name));
  const suspended = (observed?.devices ?? []).flatMap(({ name, person, suspension }) =>
    suspension && (person || exported.has(name)) ? name : [],
  );
  const blocks = (observed?.blocks ?? []).map(({ name, description }) => ({ person: name, description }));
  const optional = {
    ...(failovers.length > 0 && { failovers }),
    device_range: observed?.deviceRange,
    ...(Object.keys(defaults).length > 0 && { device_defaults: defaults }),
    ...(devices.length > 0 && { devices }),
    ...(suspended.length > 0 && { suspended }),
    ...(empty_groups.length > 0 && { groups: empty_groups }),
    delegated_groups,
    sign_in: exportedSignIn(observed?.delegation, names, leaveOut),
    ...(blocks.length > 0 && { blocks }),
    ...exportedNames(observed ?? {}, access, leaveOut),
  };
  return networks.length + devices.length + rules.length === 0 ? optional : { networks, ...optional, access: rules };
}

/** Returns the `failovers` section of an exported file. Omits gateways that are not members. */
function exportedFailovers(
  failovers: readonly Failover[],
  nameById: ReadonlyMap<string, string>,
  leaveOut: (what: string) => void,
): { name: string; peers: string[] }[] {
  return failovers.flatMap(({ name, peer_ids }) => {
    for (const id of peer_ids.filter((one) => !nameById.has(one)))
      leaveOut(`the gateway ${id} of the failover ${name}, because it is not a member`);
    const peers = peer_ids.flatMap((id) => nameById.get(id) ?? []);
    return peers.length === 0 ? [] : [{ name, peers }];
  });
}

/**
 * Returns the sections of an exported file. Omits the addresses that are in no network of the file.
 * @param access the networks of the file, with the cluster's servers
 */
function exportedNames(
  { servers = [], domains = [], clusterDomain }: Partial<ObservedAccess>,
  access: Access,
  leaveOut: (what: string) => void,
): AccessSections {
  const usable = (title: string, all: readonly string[], isUsable: (text: string) => boolean): string[] => {
    const kept = all.filter(isUsable);
    const lost = all.filter((text) => !kept.includes(text)).join(", ");
    if (lost !== "")
      leaveOut(`${kept.length > 0 ? "a part of " : ""}${title}, because no network of the file has ${lost}`);
    return kept;
  };
  const isInNetwork = (address: string) => access.flawOfAddress(address) === undefined;
  const inForce = new Set(access.servers.map(({ name }) => name));
  const names = servers.flatMap(({ name, addresses: all, aliases, description }) => {
    if (!inForce.has(name)) leaveOut(`the server ${name}, because a network, a group or a device has its name`);
    const addresses = inForce.has(name) ? usable(`the server ${name}`, all, isInNetwork) : [];
    return addresses.length === 0 ? [] : { name, addresses, aliases, description };
  });
  const exported = new Set(names.map(({ name }) => name));
  const forwarded = domains.flatMap(({ name, to: all, reverse, description }) => {
    const to = usable(`the domain ${name}`, all, (target) => exported.has(target) || isInNetwork(target));
    return to.length === 0 ? [] : { name, to, reverse, description };
  });
  return {
    cluster_domain: clusterDomain?.domain === DEFAULT_CLUSTER_DOMAIN ? undefined : clusterDomain?.domain,
    ...(names.length > 0 && { names }),
    ...(forwarded.length > 0 && { domains: forwarded }),
  };
}

function exportedSignIn(
  delegation: ObservedAccess["delegation"],
  names: ReadonlyMap<string, string>,
  leaveOut: (what: string) => void,
): object | undefined {
  if (delegation === undefined) return undefined;
  const gateways = delegation.gateways.flatMap(({ peer_id, url }) => {
    if (!names.has(peer_id)) leaveOut(`the sign-in page ${url}, because its gateway is not a member`);
    return names.has(peer_id) ? { peer: names.get(peer_id), url } : [];
  });
  return gateways.length === 0
    ? undefined
    : {
        ...valueOfDelegation(delegation as DelegationInput, undefined),
        groups: delegation.groups.map((one) => ({ ...one, value: one.value ?? EVERY_ACCOUNT })),
        max_age_seconds: delegation.max_age_seconds ?? 0,
        gateways,
      };
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0;
}
