/** Plans the change set that carries the younger cluster's configuration into the older cluster. Pure. */

import type { Device, DeviceSettings, PeerId, PolicyChange, Rule } from "@arctic/client";
import type { ItemByType } from "@arctic/controlplane";
import {
  accessIn,
  apply,
  changesOf,
  diffToStored,
  groupsIn,
  idleText,
  isChanging,
  itemsOf,
  peersIn,
  portableRule,
  resourceOf,
  type State,
  stateOf,
  subjectAfter,
  subjectOf,
  subjectsIn,
  titleOf,
} from "@arctic/controlplane";
import {
  type Access,
  ALL,
  DEFAULT_CLUSTER_DOMAIN,
  DEFAULT_DEVICE_MTU,
  DEVICE_RESOLVER_ADDRESS,
  MOST,
} from "@arctic/core/access";
import { answersItself, OWN_NAMES } from "@arctic/core/internal";
import { observedState } from "../access/observe.ts";
import type { Side } from "./side.ts";

export interface CarriedConfiguration {
  readonly changes: readonly PolicyChange[];
  /** The hosts that the changes name. */
  readonly joining: readonly PeerId[];
  /** The differences between the items as they are and as they are carried. */
  readonly notes: readonly string[];
  readonly refusals: readonly string[];
}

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
  const present = observedState(older.policy);
  const presentByTitle = new Map(present.subjects.map((subject) => [titleOf(subject), subject]));
  const devices = younger.policy.devices.map((device) => ({
    ...device,
    ...pinnedSettings(device, older, younger, endpointByDevice.get(device.name)),
  }));
  const theirs = stateOf({ ...younger.policy, devices }, younger.access);
  const youngerAccess = accessIn(theirs);
  const carried = theirs.subjects
    .filter(({ type }) => isCarriedOver(type, older))
    .flatMap((subject) =>
      subject.type === "rule"
        ? carriedRule(subject.settings as Rule, youngerAccess, theirs, notes).map((rule) => subjectOf("rule", rule))
        : subject,
    )
    .concat(youngerDomain(older, younger, notes));
  const clashing = carried.filter(({ type, settings }) => {
    const other = presentByTitle.get(titleOf({ type, settings }));
    return other && !resourceOf(type)?.isLock && isChanging({ type, present: other, wanted: settings });
  });
  const added: State = {
    subjects: carried
      .filter((one) => !presentByTitle.has(titleOf(one)))
      .map(({ type, settings }) => subjectAfter(type, settings, undefined)),
    emptyGroups: theirs.emptyGroups,
  };

  const olderAccess = accessIn(present);
  const addsNetworks = itemsOf(added, "network").length > 0;
  const kept = present.subjects.map((subject) => {
    const settings =
      subject.type === "rule" && addsNetworks ? withoutAll(subject.settings as Rule, olderAccess) : subject.settings;
    if (settings !== subject.settings) notes.push(allNote(String(settings.name)));
    return { ...subject, settings };
  });
  const steps = diffToStored(present, { ...added, subjects: [...added.subjects, ...kept] });
  const merged = accessIn(apply(present, steps));
  return {
    changes: changesOf(steps).map((change) =>
      change.type === "device" ? { ...change, issued_file: younger.facts.issued_files[change.name] } : change,
    ),
    joining: [...new Set([...hostsIn(younger), ...younger.peers.map(({ id }) => id)])],
    notes,
    refusals: [
      ...clashing.map(({ type, settings }) =>
        type === "delegation"
          ? "both clusters have a sign-in, and a cluster can have only one: run arctic sign-in delete in one of them"
          : `both clusters have a ${type} named ${settings.name}: rename or delete one`,
      ),
      ...groupClashes(present, theirs, added),
      ...widenedRules(itemsOf({ subjects: kept }, "rule"), older.name, olderAccess, merged),
      ...widenedRules(itemsOf(added, "rule"), younger.name, youngerAccess, merged),
      ...revokedDevices(older, younger),
      ...revokedDevices(younger, older),
      ...deletedSinceCarried(older, younger),
    ],
  };
}

/** A setting for devices and names is carried over only if the older cluster has not set it, and has no use for it. */
function isCarriedOver(type: string, older: Side): boolean {
  const { devices, deviceRange } = older.policy;
  if (type === "range") return devices.length === 0 && deviceRange === undefined;
  if (type === "defaults") return devices.length === 0 && subjectsIn({ deviceDefaults: older.defaults }).length === 0;
  return type !== "cluster_domain" || (!hasNames(older) && domainOf(older) === DEFAULT_CLUSTER_DOMAIN);
}

function domainOf({ policy }: Side): string {
  return policy.clusterDomain?.domain ?? DEFAULT_CLUSTER_DOMAIN;
}

function mergedDomain(older: Side, younger: Side): string {
  return domainOf(isCarriedOver("cluster_domain", older) ? younger : older);
}

/** Returns the domain that keeps the younger cluster's names answering, if the merged cluster has another domain. */
function youngerDomain(older: Side, younger: Side, notes: string[]): State["subjects"] {
  const name = domainOf(younger);
  if (!hasNames(younger) || name === mergedDomain(older, younger)) return [];
  const isForwarded = older.policy.domains.some((domain) => domain.name === name && !answersItself(domain));
  const outcome = isForwarded
    ? `only under ${domainOf(older)}, because ${older.name} forwards ${name}`
    : `under ${domainOf(older)}, too`;
  notes.push(`The names under ${name} will be ${outcome}.`);
  return isForwarded ? [] : [subjectOf("domain", { name, to: [OWN_NAMES], reverse: false })];
}

function hostsIn({ policy }: Side): PeerId[] {
  return subjectsIn(policy).flatMap(({ settings }) => peersIn(settings)) as PeerId[];
}

function hasNames({ policy }: Side): boolean {
  return policy.servers.length + policy.domains.length > 0;
}

/** Returns the overrides that keep a device's file the same under the older cluster's defaults. */
function pinnedSettings(device: Device, older: Side, younger: Side, endpoint: string | undefined): DeviceSettings {
  const dns = hasNames(younger) ? [DEVICE_RESOLVER_ADDRESS] : [];
  const usesResolver = (device.dns ?? younger.defaults.dns ?? dns).includes(DEVICE_RESOLVER_ADDRESS);
  const builtIn = {
    routes: [],
    dns,
    search_domains: usesResolver ? [domainOf(younger)] : [],
    mtu: DEFAULT_DEVICE_MTU,
    endpoint,
  };
  const hasOtherDefault = (field: keyof typeof builtIn): boolean =>
    !isCarriedOver("defaults", older) &&
    JSON.stringify(older.defaults[field]) !== JSON.stringify(younger.defaults[field]);
  const hasOtherDomain = usesResolver && domainOf(younger) !== mergedDomain(older, younger);
  const fields = (Object.keys(builtIn) as (keyof typeof builtIn)[]).filter(
    (field) => hasOtherDefault(field) || (field === "search_domains" && hasOtherDomain),
  );
  return Object.fromEntries(fields.map((field) => [field, device[field] ?? younger.defaults[field] ?? builtIn[field]]));
}

/** Drops the selectors that select nothing, because the agent refuses them. Returns nothing if a side becomes empty. */
function carriedRule(rule: Rule, access: Access, { emptyGroups }: State, notes: string[]): Rule[] {
  const { rule: live, lost, idle } = portableRule(rule, access, emptyGroups);
  const dead = lost.join(", ");
  if (live === undefined) {
    notes.push(`The rule ${rule.name} is not carried over: it allows nothing, because ${dead} selects nothing.`);
    return [];
  }
  if (dead !== "") notes.push(`The rule ${rule.name} loses ${dead}, which selects nothing.`);
  if (idle.length > 0) notes.push(`The rule ${rule.name}: ${idleText(idle)}.`);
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
function widenedRules(rules: readonly ItemByType["rule"][], cluster: string, before: Access, after: Access): string[] {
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

function groupClashes(older: State, younger: State, added: State): string[] {
  const youngerTitles = new Set(younger.subjects.map(titleOf));
  const taken = new Set(
    groupsIn({ subjects: older.subjects.filter((subject) => !youngerTitles.has(titleOf(subject))) }),
  );
  return groupsIn(added)
    .filter((one) => taken.has(one))
    .map((one) => `both clusters have a group named ${one}: rename one with arctic groups rename`);
}

function revokedDevices(side: Side, other: Side): string[] {
  const revoked = new Set(other.policy.revokedKeys.map(({ public_key }) => public_key));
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
