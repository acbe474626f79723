/**
 * The resources of the policy. Previews, compose files, the history, rollbacks and merges all take their list of
 * resources from this table. Pure.
 */

import type { Settings } from "@arctic/client/portable";
import type { PolicyChange } from "@arctic/client/schema";
import type { Delegation, Device, Failover, ForwardedDomain, NamedServer, Network, Rule } from "@arctic/core/access";
import { DEFAULT_CLUSTER_DOMAIN } from "@arctic/core/access";
import { DEFAULTS_FIELDS, fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { DELEGATION_SETTINGS, delegationFrom, settingsOfDelegation } from "./delegation.ts";

/** The policy, as the API lists it or as an agent holds it. An absent list counts as empty. */
export interface PolicyLists {
  readonly networks?: readonly Network[] | undefined;
  readonly deviceRange?: string | undefined;
  readonly deviceDefaults?: object | undefined;
  readonly failovers?: readonly Omit<Failover, "public_key">[] | undefined;
  /** May include enrolled devices, which are not resources. */
  readonly devices?: readonly ListedDevice[] | undefined;
  readonly suspensions?: readonly ItemByType["suspension"][] | undefined;
  readonly revokedKeys?: readonly { readonly device: string; readonly public_key: string }[] | undefined;
  readonly delegation?: Delegation | undefined;
  readonly blocks?: readonly ItemByType["block"][] | undefined;
  readonly clusterDomain?: { readonly domain: string; readonly etag?: string } | undefined;
  readonly servers?: readonly NamedServer[] | undefined;
  readonly domains?: readonly ForwardedDomain[] | undefined;
  readonly rules?: readonly Rule[] | undefined;
}

interface ListedDevice extends Omit<Device, "address"> {
  readonly person?: object | undefined;
  readonly suspension?: Pick<Device, "expires_at"> | undefined;
}

/** The settings of each type of resource. */
export interface ItemByType {
  network: Network;
  range: { readonly cidr: string };
  defaults: Settings;
  failover: Failover;
  device: Device;
  /** `name` is the device's name. */
  suspension: { readonly name: string; readonly public_key?: string };
  revoked_key: { readonly name: string; readonly public_key: string };
  delegation: Settings;
  /** `name` is the person's id. */
  block: { readonly name: string; readonly description?: string | undefined };
  cluster_domain: { readonly name: string };
  server: NamedServer;
  domain: ForwardedDomain;
  rule: Rule;
}

export type ResourceType = keyof ItemByType;

export interface Resource {
  /** The resource's type in a change set. */
  readonly change: PolicyChange["type"];
  /** The plural for people. For a setting, its name with an article. */
  readonly label: string;
  /** The fields that an operator sets, apart from the name. */
  readonly fields: readonly string[];
  /** The fields that an agent chooses if a change leaves them out. An existing item keeps their values. */
  readonly chosenFields?: readonly string[];
  /** The value with which a change turns off a chosen field. */
  readonly offByField?: Settings;
  /** Present if the resource is a setting, of which a cluster has at most one. Its record is `setting:ID`. */
  readonly settingId?: string;
  /** True if the resource locks somebody out. Only its own command lifts a lock: no file, rollback or merge does. */
  readonly isLock?: true;
  /** A setting with its default value has no item. */
  itemsIn(lists: PolicyLists): readonly object[] | undefined;
  /** Returns the value of a change, if it differs from the settings. `undefined` settings are a deletion. */
  changeValueOf?(settings: Settings | undefined): object | null;
}

/** A resource comes after the resources to which it can refer. */
export const RESOURCES: Readonly<Record<ResourceType, Resource>> = {
  network: {
    change: "network",
    label: "networks",
    fields: Object.keys(POLICY_FIELDS.network),
    itemsIn: ({ networks }) => networks,
  },
  range: {
    change: "device_range",
    label: "the device range",
    fields: ["cidr"],
    settingId: "device-range",
    itemsIn: ({ deviceRange: cidr }) => (cidr === undefined ? [] : [{ name: "of devices", cidr }]),
  },
  defaults: {
    change: "device_defaults",
    label: "the defaults for devices",
    fields: Object.keys(DEFAULTS_FIELDS),
    settingId: "device-defaults",
    itemsIn: ({ deviceDefaults = {} }) =>
      Object.keys(fieldsOf(DEFAULTS_FIELDS, deviceDefaults)).length === 0
        ? []
        : [{ ...deviceDefaults, name: "of devices" }],
    changeValueOf: (settings = {}) => fieldsOf(DEFAULTS_FIELDS, settings),
  },
  failover: {
    change: "failover",
    label: "failovers",
    fields: ["public_key", "peer_ids"],
    chosenFields: ["public_key"],
    itemsIn: ({ failovers }) => failovers,
  },
  device: {
    change: "device",
    label: "devices",
    fields: Object.keys(POLICY_FIELDS.device),
    chosenFields: ["address"],
    itemsIn: ({ devices }) => devices?.filter(({ person }) => person === undefined),
  },
  suspension: {
    change: "suspension",
    label: "suspensions",
    fields: ["public_key"],
    isLock: true,
    itemsIn: ({ suspensions }) => suspensions,
  },
  revoked_key: {
    change: "revoked_key",
    label: "revoked keys",
    fields: ["public_key"],
    isLock: true,
    itemsIn: ({ revokedKeys }) =>
      revokedKeys?.map(({ device, public_key }) => ({ id: public_key, name: device, public_key })),
  },
  delegation: {
    change: "delegation",
    label: "the sign-in",
    fields: DELEGATION_SETTINGS,
    chosenFields: ["range", "max_age_seconds"],
    offByField: { max_age_seconds: 0 },
    settingId: "sign-in",
    itemsIn: ({ delegation }) => delegation && [settingsOfDelegation(delegation)],
    changeValueOf: (settings) => (settings === undefined ? null : delegationFrom(settings)),
  },
  block: {
    change: "block",
    label: "blocks",
    fields: ["description"],
    isLock: true,
    itemsIn: ({ blocks }) => blocks,
  },
  cluster_domain: {
    change: "cluster_domain",
    label: "the cluster domain",
    fields: [],
    settingId: "cluster-domain",
    itemsIn: ({ clusterDomain: { domain, etag } = { domain: DEFAULT_CLUSTER_DOMAIN } }) =>
      domain === DEFAULT_CLUSTER_DOMAIN ? [] : [{ name: domain, etag }],
    changeValueOf: (settings) => ({ domain: clusterDomainIn(settings) }),
  },
  server: {
    change: "server",
    label: "named servers",
    fields: Object.keys(POLICY_FIELDS.server),
    itemsIn: ({ servers }) => servers,
  },
  domain: {
    change: "domain",
    label: "forwarded domains",
    fields: Object.keys(POLICY_FIELDS.domain),
    itemsIn: ({ domains }) => domains,
  },
  rule: {
    change: "rule",
    label: "rules",
    fields: Object.keys(POLICY_FIELDS.rule),
    chosenFields: ["opens_gateways"],
    offByField: { opens_gateways: false },
    itemsIn: ({ rules }) => rules,
  },
};

export const RESOURCE_TYPES = Object.keys(RESOURCES) as readonly ResourceType[];

/** Returns `undefined` for a type that is not part of the policy, such as a peer or a service. */
export function resourceOf(type: string): Resource | undefined {
  return Object.hasOwn(RESOURCES, type) ? RESOURCES[type as ResourceType] : undefined;
}

/** Returns the cluster domain that the settings of its subject stand for. */
export function clusterDomainIn(settings: Settings | undefined): string {
  return String(settings?.name ?? DEFAULT_CLUSTER_DOMAIN);
}

/** Returns the subject of the record that holds an item. A suspension's record is named by its key instead. */
export function recordSubjectOf(type: string, id: string): string {
  const settingId = resourceOf(type)?.settingId;
  return settingId === undefined ? `${type}:${id}` : `setting:${settingId}`;
}
