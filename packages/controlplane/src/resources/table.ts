/**
 * The resources of the policy. Previews, compose files, the history, rollbacks and merges all take their list of
 * resources from this table. Pure.
 */

import type { Settings } from "@arctic/client/portable";
import type { Device, Failover, ForwardedDomain, NamedServer, Network, Rule } from "@arctic/core/access";
import { DEFAULT_CLUSTER_DOMAIN } from "@arctic/core/access";
import { DEFAULTS_FIELDS, fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { DELEGATION_SETTINGS, delegationFrom, settingsOfDelegation } from "./delegation.ts";
import { DEVICE } from "./device.ts";
import { NETWORK } from "./network.ts";
import type { Block, Resource, Suspension } from "./resource.ts";
import { RULE } from "./rule.ts";

/** The settings of each type of resource. */
export interface ItemByType {
  network: Network;
  range: { readonly cidr: string };
  defaults: Settings;
  failover: Failover;
  device: Device;
  suspension: Suspension;
  revoked_key: { readonly name: string; readonly public_key: string };
  delegation: Settings;
  block: Block;
  cluster_domain: { readonly name: string };
  server: NamedServer;
  domain: ForwardedDomain;
  rule: Rule;
}

export type ResourceType = keyof ItemByType;

/** A resource comes after the resources to which it can refer. */
export const RESOURCES: Readonly<Record<ResourceType, Resource>> = {
  network: NETWORK,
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
  device: DEVICE,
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
  rule: RULE,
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
