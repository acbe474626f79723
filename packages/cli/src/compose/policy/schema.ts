/** The sections of a compose file that hold the policy. */

import {
  deviceInputSchema,
  deviceSettingsSchema,
  domainInputSchema,
  networkInputSchema,
  readBy,
  ruleInputSchema,
  serverInputSchema,
  valueOfDomain,
  valueOfServer,
} from "@arctic/client";
import {
  blockInputSchema,
  delegationInputSchema,
  GROUP_WITHOUT_MEMBERS,
  personId,
  valueOfDefaults,
  valueOfDelegation,
} from "@arctic/client/schema";
import type { PolicyLists, ResourceType } from "@arctic/controlplane";
import { flawOfExceptions, pendingAddress, placeholdersFor, refusalsIn, selectorShortener } from "@arctic/controlplane";
import type { PeerId } from "@arctic/core";
import {
  Access,
  DEFAULT_CLUSTER_DOMAIN,
  type Device,
  isMappable,
  lanNameOf,
  MOST,
  type Network,
  networksOfDevice,
  readName,
} from "@arctic/core/access";
import {
  delegatedGroups,
  isEnrolledName,
  isName,
  mapSelectors,
  readDnsName,
  selectorsOf,
  withoutClusterDomain,
} from "@arctic/core/internal";
import * as z from "zod";
import type { Issue } from "../../config/yaml-issue.ts";

const name = readBy(readName, z.string());

/** Accepts a list or a comma-separated string. */
const listOr = <T>(list: z.ZodType<T>) =>
  z.preprocess((given) => (typeof given === "string" ? given.split(",").map((item) => item.trim()) : given), list);

const peers = listOr(z.array(z.string().min(1)).min(1).max(MOST.gateways));
const groups = listOr(networkInputSchema.shape.groups);

export const networkSchema = networkInputSchema
  .omit({ peer_ids: true })
  .extend({
    name,
    peer: peers.optional(),
    peers: peers.optional(),
    group: groups.optional(),
    groups: groups.optional(),
  })
  .refine(({ peer, peers }) => (peer ?? peers) !== undefined, "needs a peer")
  .refine(({ cidr, as }) => as === undefined || isMappable(cidr, as), {
    message: "must have the same address family and prefix length as cidr",
    path: ["as"],
  })
  .transform(({ as, peer = [], peers = [], group = [], groups = [], masquerade = false, ...network }) => ({
    ...network,
    as: as === network.cidr ? undefined : as,
    masquerade,
    own_address: network.own_address || undefined,
    peers: [...new Set([...peer, ...peers])],
    groups: [...new Set([...group, ...groups])],
  }));
export type ComposeNetwork = z.infer<typeof networkSchema>;

/** Like {@link listOr}, but also accepts a keyword that stands for an empty list. */
const listOrWord = <T>(word: string, list: z.ZodType<T>) =>
  z.preprocess((given) => (typeof given === "string" && given.toLowerCase() === word ? [] : given), listOr(list));

export const deviceDefaultsSchema = deviceSettingsSchema.extend({
  routes: listOrWord("auto", deviceSettingsSchema.shape.routes).optional(),
  dns: listOrWord("none", deviceSettingsSchema.shape.dns).optional(),
  search_domains: listOrWord("none", deviceSettingsSchema.shape.search_domains).optional(),
});

export const deviceSchema = deviceInputSchema
  .omit({ peer_id: true })
  .extend({
    name,
    peer: z.string().min(1),
    group: groups.optional(),
    groups: groups.optional(),
    ...deviceDefaultsSchema.shape,
  })
  .transform(({ group = [], groups = [], ...device }) => ({ ...device, groups: [...new Set([...group, ...groups])] }));
export type ComposeDevice = z.infer<typeof deviceSchema>;

/** The groups of people who sign in, which rules may name. */
export const delegatedGroupsSchema = listOr(z.array(name));

export const failoverSchema = z.strictObject({ name, peers: peers.transform((list) => [...new Set(list)]) });

export function networksOfDevices(
  devices: readonly ComposeDevice[],
  idOf: (peer: string) => string | undefined,
): Network[] {
  return devices.flatMap((device, at) => networksOfDevice(deviceOf(device, at, idOf)));
}

function deviceOf(
  { peer, address, ...device }: ComposeDevice,
  at: number,
  idOf: (peer: string) => string | undefined,
): Device {
  return { ...device, peer_id: (idOf(peer) ?? peer) as PeerId, address: address ?? pendingAddress(at) };
}

export const ruleSchema = ruleInputSchema.extend({
  name,
  from: listOr(ruleInputSchema.shape.from),
  to: listOr(ruleInputSchema.shape.to),
  except: listOr(ruleInputSchema.shape.except)
    .transform((list) => (list?.length ? list : undefined))
    .optional(),
  proxy: ruleInputSchema.shape.proxy.transform((proxy) => (proxy === false ? proxy : undefined)).optional(),
  expires_at: ruleInputSchema.shape.expires_at.transform((time) => (time === "never" ? undefined : time)).optional(),
});
export type ComposeRule = z.infer<typeof ruleSchema>;

export const dnsName = readBy(readDnsName, z.string());
const addresses = listOr(serverInputSchema.shape.addresses).optional();

export const serverSchema = serverInputSchema
  .extend({ name: dnsName, address: addresses, addresses, aliases: listOr(serverInputSchema.shape.aliases).optional() })
  .refine(
    ({ address, addresses }) => (address === undefined) !== (addresses === undefined),
    "needs either address or addresses",
  )
  .transform(({ name, address = [], addresses = address, aliases, description }) => ({
    name,
    ...valueOfServer({ addresses, aliases, description }),
  }));

export const domainSchema = domainInputSchema
  .extend({ name: dnsName, to: listOr(domainInputSchema.shape.to) })
  .transform(({ name, ...input }) => ({ name, ...valueOfDomain(input) }));

const signInSchema = delegationInputSchema.extend({
  gateways: z
    .array(z.strictObject({ peer: z.string().min(1), url: z.url().transform((url) => url.replace(/\/+$/, "")) }))
    .min(1),
  groups: delegationInputSchema.shape.groups.superRefine((groups, context) => {
    for (const [at, { value }] of groups.entries())
      if (value === undefined) context.addIssue({ code: "custom", path: [at], message: GROUP_WITHOUT_MEMBERS });
  }),
});

export const accessSectionsSchema = z.object({
  networks: z.array(networkSchema).optional(),
  device_range: networkInputSchema.shape.cidr.optional(),
  device_defaults: deviceDefaultsSchema.optional(),
  failovers: z.array(failoverSchema).optional(),
  devices: z.array(deviceSchema).optional(),
  /** The names of suspended devices. */
  suspended: listOr(z.array(name)).optional(),
  /** The groups that rules name although they have no member. */
  groups: listOr(z.array(name)).optional(),
  delegated_groups: delegatedGroupsSchema.optional(),
  sign_in: signInSchema.optional(),
  blocks: z.array(blockInputSchema.extend({ person: personId })).optional(),
  cluster_domain: dnsName.optional(),
  names: z.array(serverSchema).optional(),
  domains: z.array(domainSchema).optional(),
  access: z.array(ruleSchema).optional(),
});
export type AccessSections = z.infer<typeof accessSectionsSchema>;

/** A file has no revoked keys: it deletes a device by omitting it. */
export const SECTION_BY_TYPE: Readonly<Record<ResourceType, keyof AccessSections | undefined>> = {
  network: "networks",
  range: "device_range",
  defaults: "device_defaults",
  failover: "failovers",
  device: "devices",
  suspension: "suspended",
  revoked_key: undefined,
  delegation: "sign_in",
  block: "blocks",
  cluster_domain: "cluster_domain",
  server: "names",
  domain: "domains",
  rule: "access",
};

/** Returns the file's resources, with the ids of their gateways. A peer that has no id yet keeps its name. */
export function listsIn(file: AccessSections, idOf: (peer: string) => string | undefined): PolicyLists {
  const id = (peer: string) => (idOf(peer) ?? peer) as PeerId;
  const gateways = file.sign_in?.gateways.map(({ peer, url }) => ({ peer_id: id(peer), url })) ?? [];
  return {
    networks: file.networks?.map((network) => networkOf(network, idOf)),
    deviceRange: file.device_range,
    deviceDefaults: file.device_defaults && valueOfDefaults(file.device_defaults),
    failovers: file.failovers?.map(({ name, peers }) => ({ name, peer_ids: peers.map(id) })),
    devices: file.devices?.map((device) => ({ ...device, peer_id: id(device.peer) })),
    suspensions: file.suspended?.map((name) => ({ name })),
    delegation: file.sign_in && {
      ...valueOfDelegation({ ...file.sign_in, gateways }, undefined),
      max_age_seconds: file.sign_in.max_age_seconds,
    },
    blocks: file.blocks?.map(({ person, description }) => ({ name: person, description })),
    clusterDomain: { domain: file.cluster_domain ?? DEFAULT_CLUSTER_DOMAIN },
    servers: file.names,
    domains: file.domains,
    rules: file.access,
  };
}

/** Removes the cluster domain from the names of servers, and from the references to servers and devices. */
export function withShortNames<File extends AccessSections>(file: File): File {
  const { networks = [], devices = [], names, domains, access, cluster_domain = DEFAULT_CLUSTER_DOMAIN } = file;
  const plain = (text: string) => withoutClusterDomain(text, cluster_domain);
  const servers = names?.map((server) => ({ ...server, name: plain(server.name) }));
  const short = selectorShortener({ networks, devices, servers }, cluster_domain);
  return {
    ...file,
    ...(servers && { names: servers }),
    ...(domains && { domains: domains.map((domain) => ({ ...domain, to: domain.to.map(plain) })) }),
    ...(access && { access: access.map((rule) => mapSelectors(rule, short)) }),
  };
}

/** Returns the network with its gateways resolved to ids. A peer that has no id yet keeps its name. */
export function networkOf({ peers, ...network }: ComposeNetwork, idOf: (peer: string) => string | undefined): Network {
  return { ...network, peer_ids: peers.map((peer) => (idOf(peer) ?? peer) as PeerId) };
}

/**
 * Finds overlapping networks, and rules that refer to something that the file does not define.
 * @param isGroup whether the cluster has this group. The file may leave such a group empty.
 */
export function accessIssues(file: AccessSections, isGroup: (name: string) => boolean): Issue[] {
  const { networks = [], access: rules = [], devices = [], names } = file;
  const access = new Access(
    [
      ...networks.map((network) => networkOf(network, () => undefined)),
      ...networksOfDevices(devices, () => undefined),
      ...placeholdersFor(file.sign_in ? delegatedGroups(file.sign_in) : file.delegated_groups, rules),
    ],
    [],
    names,
    [],
    [...(file.groups ?? []), ...rules.flatMap(selectorsOf).filter((one) => isName(one) && isGroup(one))],
  );
  const issue = (path: PropertyKey[], message: string | undefined): Issue[] =>
    message === undefined ? [] : [{ path, message }];
  const conflicts = Object.entries({ networks, devices }).flatMap(([section, items]) =>
    items.flatMap(({ name }, at) => {
      const conflict = access.conflictOf(name) ?? access.conflictOf(lanNameOf(name));
      return issue([section, at], conflict && `${name} ${conflict}`);
    }),
  );
  if (conflicts.length > 0) return conflicts;
  const faults = rules.flatMap((rule, at) =>
    issue(["access", at], (access.flawOfRule(rule) ?? flawOfExceptions(rule, access))?.[0]),
  );
  const isDevice = (name: string) => isEnrolledName(name) || file.devices?.some((one) => one.name === name) !== false;
  const strangers = (file.suspended ?? []).flatMap((name, at) =>
    issue(["suspended", at], isDevice(name) ? undefined : `is "${name}", which is not among devices`),
  );
  const others = [...agentIssues(file), ...strangers];
  // A refused server explains the faults of the rules that name it.
  return faults.length > 0 ? [...others.filter(({ path }) => path[0] === "names"), ...faults] : others;
}

/** Runs the agent's validation on the file alone, which is all that a new cluster will have. */
function agentIssues(file: AccessSections): Issue[] {
  const { networks = [], devices = [], names = [], domains = [], device_range: range } = file;
  const edits = {
    networks: networks.map((network) => ({ after: networkOf(network, () => undefined) })),
    devices: devices.map((device, at) => ({ after: deviceOf(device, at, () => undefined) })),
    names: names.map((after) => ({ after })),
    domains: domains.map((after) => ({ after })),
  };
  const pathByEdit = new Map<object, PropertyKey[]>(
    Object.entries(edits).flatMap(([section, items]) =>
      items.map((edit, at) => [edit, [section, at]] as const),
    ) as never,
  );
  // Unless the file sets the device range, only the cluster knows it.
  const present = {
    networks: [],
    devices: [],
    rules: [],
    servers: [],
    domains: [],
    clusterDomain: file.cluster_domain ?? DEFAULT_CLUSTER_DOMAIN,
    deviceRange: "240.0.0.0/16",
    access: new Access([], []),
  };
  const draft = {
    present,
    ...edits,
    servers: edits.names,
    rules: [],
    reportedLans: [],
    range: range === undefined ? undefined : { after: range },
  };
  return [...refusalsIn(draft)].map(({ edit, message }) => ({
    path: pathByEdit.get(edit) ?? ["device_range"],
    message,
  }));
}
