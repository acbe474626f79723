/** The steps that make a cluster's networks and rules match a compose file. */
import {
  ApiError,
  type Client,
  type Device,
  type DeviceDefaults,
  type DeviceSettings,
  differencesOf,
  type Failover,
  type Network,
  type RevokedKey,
  type Rule,
  valueOfDefaults,
} from "@arctic/client";
import { withExplicitRemovals } from "@arctic/client/internal";
import { Access, type AccessDifference, endOfDevice, networksOfDevice, withNames } from "@arctic/core/access";
import { endOfRule } from "@arctic/core/internal";
import { accessOf, differenceOf, grantsAccess, placeholdersFor, settingsOf } from "@arctic/planner";
import { withRenames } from "../access/renames.ts";
import { takesChangeSets, takesRenames } from "../compat/single-changes.ts";
import { type FailoverStep, planFailovers } from "../devices/compose-failovers.ts";
import { unlessUnavailable } from "../history/configuration.ts";
import {
  isNameStep,
  type NameSections,
  type NameStep,
  type NamesPlan,
  type ObservedNames,
  planNames,
} from "../names/compose-names.ts";
import {
  type ComposeDevice,
  type ComposeNetwork,
  type ComposeRule,
  hasAccessSections,
  networkOf,
  networksOfDevices,
} from "./access-schema.ts";
import { allowedDevices, ruleNarrower, type Skipped } from "./revoked-keys.ts";
import type { Compose } from "./schema.ts";

export interface ObservedAccess extends ObservedNames {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices?: readonly Device[] | undefined;
  readonly failovers?: readonly Failover[] | undefined;
  readonly revokedKeys?: readonly RevokedKey[];
  /** Absent unless an operator has set it. */
  readonly deviceRange?: string | undefined;
  /** Absent before 0.5. */
  readonly deviceDefaults?: DeviceDefaults | undefined;
  readonly delegatedGroups?: readonly string[] | undefined;
  readonly requiresApproval: boolean;
  readonly takesChangeSets?: boolean;
  readonly takesRenames?: boolean;
}

/** A step that creates or updates a network, a device or a rule. */
interface Put {
  /** The ETag at planning time. Absent if no item had that name. */
  readonly etag: string | undefined;
  /** The fields that an update changes. */
  readonly differs: readonly string[];
  readonly isGranting: boolean;
  /** Present if the step renames a network or a device. */
  readonly formerName?: string | undefined;
}

export type AccessStep =
  | FailoverStep
  | NameStep
  | (Put & { readonly type: "put_network"; readonly network: ComposeNetwork })
  | (Put & { readonly type: "put_rule"; readonly rule: ComposeRule })
  /**
   * `isKeyMoved` is true if an earlier step takes the key from another device, which revokes the key. This step
   * reinstates it.
   */
  | (Put & { readonly type: "put_device"; readonly device: ComposeDevice; readonly isKeyMoved: boolean })
  | (Put & { readonly type: "put_defaults"; readonly defaults: DeviceSettings })
  | { readonly type: "put_range"; readonly cidr: string; readonly etag?: undefined }
  | { readonly type: "delete_device"; readonly name: string; readonly etag: string }
  | { readonly type: "delete_network"; readonly name: string; readonly etag: string }
  | {
      readonly type: "delete_rule";
      readonly name: string;
      readonly etag: string;
      readonly why: "pruned" | "replaced" | "revoked";
    };

export interface AccessPlan extends AccessDifference {
  readonly steps: readonly AccessStep[];
  /** Networks and rules that are kept although the file does not list them, such as `rule web`. */
  readonly unlisted: readonly string[];
  /** The parts of the file that are skipped because of revoked keys. */
  readonly skipped: readonly Skipped[];
  /** Present if a network in the file overlaps a network that is kept. */
  readonly conflict?: string;
}

const NOTHING: ObservedAccess = { networks: [], rules: [], requiresApproval: false };

/**
 * Reads a cluster's networks and rules. Returns `undefined` if the agent does not know them, or the credential may not
 * read them.
 */
export async function observeAccess(client: Client): Promise<ObservedAccess | undefined> {
  try {
    const [networks, rules, status] = await Promise.all([client.allNetworks(), client.allRules(), client.getAccess()]);
    const devices = await observeDevices(client);
    const revokedKeys = await client.allRevokedKeys();
    const failovers = await client.allFailovers();
    const [servers, domains] = await Promise.all([client.allServers(), client.allDomains()]);
    const clusterDomain = await unlessUnavailable(client.getClusterDomain());
    const agent = { takesChangeSets: takesChangeSets(status), takesRenames: takesRenames(status) };
    return {
      networks,
      rules,
      ...devices,
      failovers,
      servers,
      domains,
      clusterDomain,
      revokedKeys,
      delegatedGroups: status.delegated_groups,
      requiresApproval: status.requires_approval,
      ...agent,
    };
  } catch (error) {
    if (error instanceof ApiError && ["NOT_FOUND", "FORBIDDEN"].includes(error.code)) return undefined;
    throw error;
  }
}

export async function observeDevices(
  client: Client,
): Promise<Pick<ObservedAccess, "devices" | "deviceRange" | "deviceDefaults">> {
  const page = await unlessUnavailable(client.listDevices());
  const devices = page?.next_cursor === undefined ? page?.devices : await client.allDevices();
  const deviceDefaults = await unlessUnavailable(client.getDeviceDefaults());
  return { devices, deviceRange: page?.is_range_set ? page.range : undefined, deviceDefaults };
}

/**
 * Plans the changes to networks, devices and rules, deletions first. A file without any access section changes none of
 * them, and a file without `devices` does not change the devices.
 */
export function planAccess(
  compose: Pick<
    Compose,
    "peers" | "networks" | "access" | "failovers" | "devices" | "device_range" | "device_defaults" | "delegated_groups"
  > &
    NameSections,
  observed: ObservedAccess = NOTHING,
  idOf: (peer: string) => string | undefined,
  isPruning: boolean,
): AccessPlan {
  const ofNames = planNames(compose, observed, isPruning);
  if (!hasAccessSections(compose)) return planNamesAlone(ofNames, observed);
  const { failovers = [], revokedKeys = [], deviceRange, deviceDefaults } = observed;
  const { networks, devices, rules, formerNames, deviceNames } = withRenames(compose, observed, isPruning);
  const { networks: wantedNetworks = [], access: listedRules = [], device_range: range = deviceRange } = compose;
  const otherNetworks = unnamed(networks, wantedNetworks);
  const otherRules = unnamed(rules, listedRules);
  const gone = isPruning ? otherNetworks : [];
  const allowed = allowedDevices(compose.devices ?? [], devices, revokedKeys);
  const ofDevices = planDevices(compose.devices && allowed.devices, devices, idOf, isPruning);
  const goneNames = new Set(gone.map(({ name }) => name));
  const namesGone = ({ from, to }: Rule) => [...from, ...to].some((one) => goneNames.has(one));
  const pruned = new Set(isPruning ? otherRules : []);
  const deleted = rules.filter((rule) => pruned.has(rule) || (observed.takesChangeSets !== true && namesGone(rule)));
  const resolved = wantedNetworks.map((network) => networkOf(network, idOf));
  const allRules = [...(isPruning ? [] : otherRules), ...listedRules];
  const people = placeholdersFor(observed.delegatedGroups, allRules);
  const after = new Access(
    [...(isPruning ? [] : otherNetworks), ...ofDevices.networks, ...resolved, ...people],
    allRules,
    ofNames.servers,
  );
  const expired = new Set(allowed.devices.filter((one) => endOfDevice(one) <= Date.now()).map(({ name }) => name));
  const inForce = () =>
    new Access(
      after.networks.filter(({ device = "" }) => !expired.has(device)),
      allRules.filter((rule) => endOfRule(rule) > Date.now()),
      ofNames.servers,
    );
  const inForceNow = () =>
    accessOf(
      networks,
      rules.map((rule) => withNames(rule, deviceNames)),
      devices,
      observed.servers,
      observed.delegatedGroups,
    );
  const [conflict] = [...resolved, ...allowed.devices].flatMap(({ name }) => conflictText(name, after));
  const peerNames = new Map(compose.peers.map(({ name }) => [idOf(name), name]));
  const putOf: PutOf = (type, current, wanted) => {
    const before = current && settingsOf(type, current);
    const settings = settingsOf(type, wanted);
    const differs = before === undefined ? [] : differencesOf(before, settings, (id) => peerNames.get(id) ?? id);
    // The same word in the file stands for a group or a device now.
    const isRebound = differs.length === 0 && type === "rule" && current !== undefined && namesGone(current as Rule);
    return {
      etag: current?.etag,
      differs: isRebound ? ["it referred to a deleted network"] : differs,
      formerName: formerNames.get(`${type} ${current?.name}`),
      isGranting: grantsAccess(type, before, settings, after),
    };
  };
  const absent = new Access(networksOfDevices(allowed.absent, idOf), []);
  const narrow = ruleNarrower(after, absent, compose.delegated_groups);
  const ofRules = planRules(listedRules, unnamed(rules, deleted), narrow, putOf);
  const ofFailovers = planFailovers(compose, failovers, idOf, isPruning);
  const steps: AccessStep[] = [
    ...deleted.map((rule): AccessStep => {
      const why = pruned.has(rule) ? "pruned" : "replaced";
      return { type: "delete_rule", name: rule.name, etag: rule.etag, why };
    }),
    ...ofDevices.deletions,
    ...gone.map(({ name, etag }) => ({ type: "delete_network" as const, name, etag })),
    ...wantedNetworks.flatMap((network): AccessStep[] => {
      const current = networks.find(({ name }) => name === network.name);
      const put = putOf("network", current, networkOf(network, idOf));
      return isNeeded(put) ? [{ type: "put_network", network, ...put }] : [];
    }),
    ...(range === undefined || range === deviceRange ? [] : [{ type: "put_range" as const, cidr: range }]),
    ...planDefaults(compose.device_defaults, deviceDefaults),
    ...ofFailovers.steps,
    ...ofDevices.pairs.flatMap(({ current, device, isKeyMoved }): AccessStep[] => {
      const put = putOf("device", current, { ...device, peer_id: idOf(device.peer) ?? device.peer });
      return isNeeded(put) ? [{ type: "put_device", device, isKeyMoved, ...put }] : [];
    }),
    ...ofNames.steps(after),
    ...ofRules.steps,
  ];
  return {
    steps,
    skipped: [...allowed.skipped, ...ofRules.skipped],
    ...(conflict === undefined ? {} : { conflict }),
    unlisted: isPruning
      ? []
      : [
          ...otherNetworks.map(({ name }) => `network ${name}`),
          ...ofFailovers.unlisted,
          ...ofDevices.unlisted,
          ...ofNames.unlisted,
          ...otherRules.map(({ name }) => `rule ${name}`),
        ],
    ...(steps.length === 0
      ? { opens: [], closes: [] }
      : differenceOf(
          { access: inForceNow(), domains: observed.domains ?? [] },
          { access: inForce(), domains: ofNames.domains },
        )),
  };
}

/** Plans a file that leaves networks, devices and rules unchanged. */
function planNamesAlone(
  plan: NamesPlan,
  { networks, rules, devices, servers, domains = [], delegatedGroups: groups }: ObservedAccess,
): AccessPlan {
  const before = { access: accessOf(networks, rules, devices, servers, groups), domains };
  const after = { access: accessOf(networks, rules, devices, plan.servers, groups), domains: plan.domains };
  const steps = plan.steps(after.access);
  const difference = steps.length === 0 ? { opens: [], closes: [] } : differenceOf(before, after);
  return { steps, unlisted: plan.unlisted, skipped: [], ...difference };
}

type PutOf = (type: "network" | "device" | "rule", current: Network | Device | Rule | undefined, wanted: object) => Put;

function isNeeded({ etag, differs, formerName }: Put): boolean {
  return etag === undefined || differs.length > 0 || formerName !== undefined;
}

function planRules(
  listed: readonly ComposeRule[],
  present: readonly Rule[],
  narrow: ReturnType<typeof ruleNarrower>,
  putOf: PutOf,
): Pick<AccessPlan, "steps" | "skipped"> {
  const skipped: Skipped[] = [];
  const byName = new Map(present.map((rule) => [rule.name, rule]));
  const steps = listed.flatMap((given): AccessStep[] => {
    const { name } = given;
    const current = byName.get(name);
    if (!isNeeded(putOf("rule", current, given))) return [];
    const { rule, reason } = narrow(given);
    if (reason !== undefined) skipped.push({ text: `${rule ? "part of the " : ""}rule ${name}`, reason });
    // If nothing remains of the rule, delete the existing rule, which may allow traffic that the file no longer allows.
    if (rule === undefined) return current ? [{ type: "delete_rule", name, etag: current.etag, why: "revoked" }] : [];
    const put = putOf("rule", current, rule);
    return isNeeded(put) ? [{ type: "put_rule", rule: withExplicitRemovals("rule", current, rule), ...put }] : [];
  });
  return { steps, skipped };
}

/** Plans the device defaults. The section replaces all defaults. A file without the section leaves them unchanged. */
function planDefaults(wanted: DeviceSettings | undefined, present: DeviceDefaults | undefined): AccessStep[] {
  if (wanted === undefined) return [];
  const defaults = valueOfDefaults(wanted);
  const differs = differencesOf(valueOfDefaults(present ?? {}), defaults, String);
  return differs.length === 0
    ? []
    : [{ type: "put_defaults", defaults, etag: present?.etag, differs, isGranting: false }];
}

function planDevices(
  wanted: readonly ComposeDevice[] | undefined,
  present: readonly Device[],
  idOf: (peer: string) => string | undefined,
  isPruning: boolean,
) {
  const others = unnamed(present, wanted ?? []);
  const [gone, kept] = isPruning && wanted !== undefined ? [others, []] : [[], others];
  const releasedKeys = new Set(gone.map(({ public_key }) => public_key));
  const byName = new Map(present.map((device) => [device.name, device]));
  const pairs = (wanted ?? []).map((given) => {
    const current = byName.get(given.name);
    const isKeyMoved = releasedKeys.has(given.public_key);
    if (current !== undefined && current.public_key !== given.public_key) releasedKeys.add(current.public_key);
    return { current, isKeyMoved, device: { ...given, address: given.address ?? current?.address } };
  });
  return {
    deletions: gone.map(({ name, etag }): AccessStep => ({ type: "delete_device", name, etag })),
    pairs,
    unlisted: wanted === undefined ? [] : kept.map(({ name }) => `device ${name}`),
    networks: [
      ...kept.filter(({ is_expired }) => !is_expired).flatMap(networksOfDevice),
      ...networksOfDevices(
        pairs.map(({ device }) => device),
        idOf,
      ),
    ],
  };
}

export function isAccessStep(step: { readonly type: string }): step is AccessStep {
  return isNameStep(step) || /^(put|delete)_(network|failover|device|range|defaults|rule)$/.test(step.type);
}

/** Returns a label for the item that a step changes, such as `rule web`. */
export function subjectOf(step: AccessStep): string {
  if (isNameStep(step)) return step.subject;
  if (step.type === "put_network") return `network ${step.network.name}`;
  if (step.type === "put_failover") return `failover ${step.name}`;
  if (step.type === "put_rule") return `rule ${step.rule.name}`;
  if (step.type === "put_device") return `device ${step.device.name}`;
  if (step.type === "put_defaults") return "defaults";
  return step.type === "put_range" ? "range" : `${step.type.slice("delete_".length)} ${step.name}`;
}

function unnamed<T extends { readonly name: string }>(
  all: readonly T[],
  listed: readonly { readonly name: string }[],
): T[] {
  const names = new Set(listed.map(({ name }) => name));
  return all.filter(({ name }) => !names.has(name));
}

function conflictText(name: string, access: Access): string[] {
  const conflict = access.conflictOf(name);
  return conflict === undefined ? [] : [`the network ${name} ${conflict}`];
}
