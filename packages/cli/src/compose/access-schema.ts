/** The sections `networks`, `devices`, `names`, `domains` and `access` of a compose file. */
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
import { readDnsName, withoutClusterDomain } from "@arctic/core/internal";
import { mistakesIn, placeholdersFor } from "@arctic/planner";
import * as z from "zod";
import { proxyUnlessDefault } from "../compat/old-agents.ts";
import type { Issue } from "../config/yaml-issue.ts";
import type { NameSections } from "../names/compose-names.ts";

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

/** The groups of people who sign in, which rules may name. The file only refers to them: `arctic sign-in setup` defines them. */
export const delegatedGroupsSchema = listOr(z.array(name));

export const failoverSchema = z.strictObject({ name, peers: peers.transform((list) => [...new Set(list)]) });

export function networksOfDevices(
  devices: readonly ComposeDevice[],
  idOf: (peer: string) => string | undefined,
): Network[] {
  return devices.flatMap((device, at) => networksOfDevice(deviceOf(device, at, idOf)));
}

/** A device without an address gets a placeholder from a reserved range (RFC 1112) that no network uses. */
function deviceOf(
  { peer, address, ...device }: ComposeDevice,
  at: number,
  idOf: (peer: string) => string | undefined,
): Device {
  return { ...device, peer_id: (idOf(peer) ?? peer) as PeerId, address: address ?? `240.0.${at >> 8}.${at & 255}` };
}

export const ruleSchema = ruleInputSchema.extend({
  name,
  from: listOr(ruleInputSchema.shape.from),
  to: listOr(ruleInputSchema.shape.to),
  proxy: ruleInputSchema.shape.proxy.transform(proxyUnlessDefault).optional(),
  expires_at: ruleInputSchema.shape.expires_at.transform((time) => (time === "never" ? undefined : time)).optional(),
});
export type ComposeRule = z.infer<typeof ruleSchema>;

export const dnsName = readBy(readDnsName, z.string());
const addresses = listOr(serverInputSchema.shape.addresses).optional();

export const serverSchema = serverInputSchema
  .extend({ name: dnsName, address: addresses, addresses })
  .refine(
    ({ address, addresses }) => (address === undefined) !== (addresses === undefined),
    "needs either address or addresses",
  )
  .transform(({ name, address = [], addresses = address, description }) => ({
    name,
    ...valueOfServer({ addresses, description }),
  }));

export const domainSchema = domainInputSchema
  .extend({ name: dnsName, to: listOr(domainInputSchema.shape.to) })
  .transform(({ name, ...input }) => ({ name, ...valueOfDomain(input) }));

interface AccessSections extends NameSections {
  readonly networks?: readonly ComposeNetwork[] | undefined;
  readonly devices?: readonly ComposeDevice[] | undefined;
  readonly device_range?: string | undefined;
  readonly delegated_groups?: readonly string[] | undefined;
  readonly access?: readonly ComposeRule[] | undefined;
}

/** Removes the cluster domain from the names of servers, and from the references to servers and devices. */
export function withShortNames<File extends AccessSections>(file: File): File {
  const { networks = [], devices = [], names, domains, access, cluster_domain = DEFAULT_CLUSTER_DOMAIN } = file;
  const literal = new Set([...networks, ...devices].flatMap(({ name, groups }) => [name, ...groups]));
  const short = (text: string) => (literal.has(text) ? text : withoutClusterDomain(text, cluster_domain));
  return {
    ...file,
    ...(names && { names: names.map((server) => ({ ...server, name: short(server.name) })) }),
    ...(domains && { domains: domains.map((domain) => ({ ...domain, to: domain.to.map(short) })) }),
    ...(access && { access: access.map((rule) => ({ ...rule, from: rule.from.map(short), to: rule.to.map(short) })) }),
  };
}

const ACCESS_SECTIONS = ["networks", "access", "failovers", "devices", "device_range", "device_defaults"] as const;

/**
 * Returns true if the file has an access section. A file without one leaves the cluster's networks and rules unchanged.
 */
export function hasAccessSections(compose: Partial<Record<(typeof ACCESS_SECTIONS)[number], unknown>>): boolean {
  return ACCESS_SECTIONS.some((section) => compose[section] !== undefined);
}

/** Returns the network with its gateways resolved to ids. A peer that has no id yet keeps its name. */
export function networkOf({ peers, ...network }: ComposeNetwork, idOf: (peer: string) => string | undefined): Network {
  return { ...network, peer_ids: peers.map((peer) => (idOf(peer) ?? peer) as PeerId) };
}

/** Finds overlapping networks, and rules that refer to something that the file does not define. */
export function accessIssues(file: AccessSections): Issue[] {
  const { networks = [], access: rules = [], devices = [], names } = file;
  const access = new Access(
    [
      ...networks.map((network) => networkOf(network, () => undefined)),
      ...networksOfDevices(devices, () => undefined),
      ...placeholdersFor(file.delegated_groups, rules),
    ],
    [],
    names,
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
  const flaws = rules.flatMap((rule, at) => issue(["access", at], access.flawOfRule(rule)?.[0]));
  const others = agentIssues(file);
  // A server's mistake explains the flaws of the rules that name it.
  return flaws.length > 0 ? [...others.filter(({ path }) => path[0] === "names"), ...flaws] : others;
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
  return [...mistakesIn(draft)].map(({ edit, message }) => ({
    path: pathByEdit.get(edit) ?? ["device_range"],
    message,
  }));
}
