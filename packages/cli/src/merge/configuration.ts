/** Plans the change set that carries the younger cluster's configuration into the older cluster. Pure. */

import {
  type Device,
  type DeviceSettings,
  inputOfDevice,
  inputOfNetwork,
  inputOfRule,
  type PeerId,
  type PolicyChange,
  type Rule,
  valueOfDomain,
  valueOfServer,
} from "@arctic/client";
import type { Network } from "@arctic/core/access";
import { Access, ALL, DEFAULT_DEVICE_MTU, DEVICE_RESOLVER_ADDRESS, MOST, networksOfDevice } from "@arctic/core/access";
import { placeholdersFor } from "@arctic/planner";
import type { Side } from "./side.ts";

export interface CarriedConfiguration {
  readonly changes: readonly PolicyChange[];
  /** The hosts that the changes name. */
  readonly joining: readonly PeerId[];
  /** The differences between the items as they are and as they are carried. */
  readonly notes: readonly string[];
  readonly obstacles: readonly string[];
}

type Items = Pick<Side, "networks" | "devices" | "servers"> & { readonly people?: readonly Network[] };
type ItemChange = Extract<
  PolicyChange,
  { readonly type: "network" | "device" | "failover" | "server" | "domain" | "rule" }
>;

/**
 * Leaves out the items that the older cluster already has with the same settings, so that a merge can be repeated.
 * @param endpointByDevice the endpoints in the files of the younger cluster's devices
 */
export function carriedConfiguration(
  older: Side,
  younger: Side,
  endpointByDevice: ReadonlyMap<string, string | undefined>,
): CarriedConfiguration {
  const notes: string[] = [];
  const youngerAccess = accessOf(younger);
  const rules = younger.rules.flatMap((rule) => carriedRule(rule, youngerAccess, notes));
  const devices = younger.devices.map((device) => ({
    ...device,
    ...pinnedSettings(device, older, younger, endpointByDevice.get(device.name)),
  }));
  const present = new Map(changesFor(older).map((change) => [subjectOf(change), JSON.stringify(change.value)]));
  const wanted = changesFor({ ...younger, devices, rules });
  const added = wanted.filter((change) => !present.has(subjectOf(change)));
  const clashes = wanted
    .filter((change) => ![undefined, JSON.stringify(change.value)].includes(present.get(subjectOf(change))))
    .map(({ type, name }) => `both clusters have a ${type} named ${name}: rename or delete one`);

  const isAdded = (type: string) => (item: { readonly name: string }) => !present.has(`${type}:${item.name}`);
  const newItems = {
    networks: younger.networks.filter(isAdded("network")),
    devices: devices.filter(isAdded("device")),
    servers: younger.servers.filter(isAdded("server")),
  };
  const olderItems = { ...older, people: placeholdersFor(older.access.delegated_groups, []) };
  const olderAccess = accessOf(olderItems);
  const merged = accessOf(olderItems, newItems);
  if (younger.access.delegated_groups !== undefined)
    notes.push(
      `The sign-in of ${younger.name} and its blocks are not carried over, so its enrolled devices are locked out.`,
    );
  const olderRules = older.rules.map((rule) => (newItems.networks.length > 0 ? withoutAll(rule, olderAccess) : rule));
  const narrowed = olderRules.filter((rule, at) => rule !== older.rules[at]);
  notes.push(...narrowed.map(({ name }) => allNote(name)));
  if (hasNames(younger) && younger.clusterDomain !== older.clusterDomain)
    notes.push(`The names under ${younger.clusterDomain} will be under ${older.clusterDomain}.`);
  const revoked = new Set(older.revokedKeys.map(({ public_key }) => public_key));
  const changes: PolicyChange[] = [
    ...added.map((change) => ({
      ...change,
      if_new: true,
      ...(change.type === "device" && { issued_file: younger.facts.issued_files[change.name] }),
    })),
    ...narrowed.map((rule) => ({
      type: "rule" as const,
      name: rule.name,
      value: inputOfRule(rule),
      if_match: rule.etag,
    })),
    ...younger.revokedKeys
      .filter(({ public_key }) => !revoked.has(public_key))
      .map(({ device, public_key }) => ({ type: "revoked_key" as const, name: device, value: { public_key } })),
  ];
  const obstacles = [
    ...clashes,
    ...groupClashes(older, younger, newItems),
    ...widenedRules(olderRules, older.name, olderAccess, merged),
    ...widenedRules(rules.filter(isAdded("rule")), younger.name, youngerAccess, merged),
    ...revokedDevices(older, younger),
    ...revokedDevices(younger, older),
    ...deletedSinceCarried(older, younger),
  ];
  return {
    changes,
    joining: [...new Set([...hostsIn(younger), ...younger.peers.map(({ id }) => id)])],
    notes,
    obstacles,
  };
}

function subjectOf({ type, name }: ItemChange): string {
  return `${type}:${name}`;
}

function changesFor(side: Items & Pick<Side, "failovers" | "domains" | "rules">): ItemChange[] {
  return [
    ...side.networks.map((one) => ({ type: "network" as const, name: one.name, value: inputOfNetwork(one) })),
    ...side.devices.map((one) => ({ type: "device" as const, name: one.name, value: inputOfDevice(one) })),
    ...side.failovers.map(({ name, peer_ids, public_key }) => ({
      type: "failover" as const,
      name,
      value: { peer_ids, public_key },
    })),
    ...side.servers.map((one) => ({ type: "server" as const, name: one.name, value: valueOfServer(one) })),
    ...side.domains.map((one) => ({ type: "domain" as const, name: one.name, value: valueOfDomain(one) })),
    ...side.rules.map((one) => ({ type: "rule" as const, name: one.name, value: inputOfRule(one) })),
  ];
}

function hostsIn({ networks, devices, failovers }: Side): PeerId[] {
  return [...[...networks, ...failovers].flatMap(({ peer_ids }) => peer_ids), ...devices.map(({ peer_id }) => peer_id)];
}

/** Resolves names and addresses. Expired devices are included, because they can be renewed. */
function accessOf(...parts: readonly Items[]): Access {
  return new Access(
    parts.flatMap(({ networks, devices, people = [] }) => [
      ...networks,
      ...devices.flatMap(networksOfDevice),
      ...people,
    ]),
    [],
    parts.flatMap(({ servers }) => servers),
  );
}

function hasNames({ servers, domains }: Side): boolean {
  return servers.length + domains.length > 0;
}

/** Returns the overrides that keep a device's file the same under the older cluster's defaults. */
function pinnedSettings(device: Device, older: Side, younger: Side, endpoint: string | undefined): DeviceSettings {
  const dns = hasNames(younger) ? [DEVICE_RESOLVER_ADDRESS] : [];
  const usesResolver = (device.dns ?? younger.defaults.dns ?? dns).includes(DEVICE_RESOLVER_ADDRESS);
  const builtIn = {
    routes: [],
    dns,
    search_domains: usesResolver ? [older.clusterDomain] : [],
    mtu: DEFAULT_DEVICE_MTU,
    endpoint,
  };
  const fields = (Object.keys(builtIn) as (keyof typeof builtIn)[]).filter(
    (field) => JSON.stringify(older.defaults[field]) !== JSON.stringify(younger.defaults[field]),
  );
  return Object.fromEntries(fields.map((field) => [field, device[field] ?? younger.defaults[field] ?? builtIn[field]]));
}

/** Drops the selectors that select nothing, because the agent refuses them. Returns nothing if a side becomes empty. */
function carriedRule(rule: Rule, access: Access, notes: string[]): Rule[] {
  const isLive = (selector: string) => access.select(selector).addresses.length > 0;
  const live = { ...rule, from: rule.from.filter(isLive), to: rule.to.filter(isLive) };
  const dead = [...rule.from, ...rule.to].filter((selector) => !isLive(selector)).join(", ");
  if (live.from.length === 0 || live.to.length === 0) {
    notes.push(`The rule ${rule.name} is not carried over: it allows nothing, because ${dead} selects nothing.`);
    return [];
  }
  if (dead !== "") notes.push(`The rule ${rule.name} loses ${dead}, which selects nothing.`);
  const narrowed = withoutAll(live, access);
  if (narrowed !== live) notes.push(allNote(rule.name));
  return [narrowed];
}

/** Replaces `all` with the networks that it selects now. Returns the same rule if they do not fit into a rule. */
function withoutAll(rule: Rule, access: Access): Rule {
  if (![...rule.from, ...rule.to].includes(ALL)) return rule;
  const names = access.select(ALL).networks.map(({ name }) => name);
  const expand = (side: readonly string[]) => [
    ...new Set(side.flatMap((one) => (one === ALL ? names.toSorted() : one))),
  ];
  const from = expand(rule.from);
  const to = expand(rule.to);
  return names.length === 0 || Math.max(from.length, to.length) > MOST.selectors ? rule : { ...rule, from, to };
}

function allNote(rule: string): string {
  return `The rule ${rule} will list its cluster's present networks in place of "all", so that it allows nothing new.`;
}

/** Finds the rules that would select networks or devices of the other cluster. */
function widenedRules(rules: readonly Rule[], cluster: string, before: Access, after: Access): string[] {
  return rules.flatMap(({ name, from, to }) =>
    [...new Set([...from, ...to])].flatMap((selector) => {
      const known = new Set(before.select(selector).networks.map((network) => network.name));
      const gained = after.select(selector).networks.find((network) => !known.has(network.name));
      return gained === undefined
        ? []
        : `${selector} in the rule ${name} of ${cluster} would also select ${gained.name}: change the rule`;
    }),
  );
}

function groupClashes(older: Side, younger: Side, added: Items): string[] {
  const itemsOf = ({ networks, devices }: Items) => [...networks, ...devices];
  const youngerNames = new Set(itemsOf(younger).map(({ name }) => name));
  const taken = new Set(itemsOf(older).flatMap(({ name, groups }) => (youngerNames.has(name) ? [] : groups)));
  const groups = new Set(itemsOf(added).flatMap((item) => item.groups));
  return [...groups]
    .filter((one) => taken.has(one))
    .map((one) => `both clusters have a group named ${one}: rename one`);
}

function revokedDevices(side: Side, other: Side): string[] {
  const revoked = new Set(other.revokedKeys.map(({ public_key }) => public_key));
  return side.devices
    .filter(({ public_key }) => revoked.has(public_key))
    .map(({ name }) => `${other.name} has revoked the key of the device ${name}: delete the device in ${side.name}`);
}

/** Finds the items that an interrupted merge has carried over, and that the younger cluster has deleted since. */
function deletedSinceCarried(older: Side, younger: Side): string[] {
  const named = new Set(hostsIn(older));
  if (!younger.peers.some(({ id }) => named.has(id))) return [];
  const deleted = new Set(younger.facts.deleted);
  return older.facts.carried
    .filter((subject) => deleted.has(subject))
    .map((subject) => subject.replace(":", " "))
    .map((item) => `${younger.name} has deleted the ${item} since it was carried over: delete it in ${older.name} too`);
}
