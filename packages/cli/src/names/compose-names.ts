/** The steps that make a cluster match the sections `names`, `domains` and `cluster_domain` of a compose file. Pure. */
import { type ClusterDomain, type Domain, differencesOf, type PolicyChange, type Server } from "@arctic/client";
import { type Access, DEFAULT_CLUSTER_DOMAIN, type ForwardedDomain, type NamedServer } from "@arctic/core/access";
import { grantsAccess, settingsOf } from "@arctic/planner";
import { forwardingText } from "./view.ts";

export interface NameSections {
  readonly cluster_domain?: string | undefined;
  readonly names?: readonly NamedServer[] | undefined;
  readonly domains?: readonly ForwardedDomain[] | undefined;
}

export interface ObservedNames {
  readonly servers?: readonly Server[] | undefined;
  readonly domains?: readonly Domain[] | undefined;
  /** Absent before 0.6. */
  readonly clusterDomain?: ClusterDomain | undefined;
}

export interface NameStep {
  readonly type: `${"put" | "delete"}_${"server" | "domain"}` | "put_cluster_domain";
  /** Such as `server wiki`. */
  readonly subject: string;
  readonly text: string;
  readonly change: PolicyChange;
  /** The fields that an update changes. */
  readonly differs: readonly string[];
  readonly isGranting: boolean;
}

export interface NamesPlan {
  /** The servers and domains after the steps. */
  readonly servers: readonly NamedServer[];
  readonly domains: readonly ForwardedDomain[];
  /** The items that are kept although their section omits them, such as `server wiki`. */
  readonly unlisted: readonly string[];
  /** @param access the networks, servers and rules after the whole plan */
  steps(access: Access): NameStep[];
}

export function isNameStep(step: { readonly type: string }): step is NameStep {
  return /^(put|delete)_(server|domain|cluster_domain)$/.test(step.type);
}

/** A file without one of the sections leaves that section's items unchanged, even with `--prune`. */
export function planNames(file: NameSections, present: ObservedNames, isPruning: boolean): NamesPlan {
  const servers = planSection("server", file.names, present.servers, isPruning, ({ addresses }) => addresses.join(","));
  const domains = planSection("domain", file.domains, present.domains, isPruning, forwardingText);
  return {
    servers: servers.after,
    domains: domains.after,
    unlisted: [...servers.unlisted, ...domains.unlisted],
    steps: (access) => [
      ...planClusterDomain(file.cluster_domain, present.clusterDomain),
      ...servers.steps(access),
      ...domains.steps(access),
    ],
  };
}

function planSection<Item extends { readonly name: string }>(
  type: "server" | "domain",
  listed: readonly Item[] | undefined,
  present: readonly (NoInfer<Item> & { readonly etag: string })[] = [],
  isPruning: boolean,
  describe: (item: Item) => string,
) {
  const listedNames = new Set(listed?.map(({ name }) => name));
  const others = present.filter(({ name }) => !listedNames.has(name));
  const gone = isPruning && listed !== undefined ? others : [];
  const kept = gone.length > 0 ? [] : others;
  const byName = new Map(present.map((item) => [item.name, item]));

  const deletion = ({ name, etag }: (typeof present)[number]): NameStep => ({
    type: `delete_${type}`,
    subject: `${type} ${name}`,
    text: `delete ${type} ${name}: it is not in the file`,
    change: { type, name, value: null, if_match: etag },
    differs: [],
    isGranting: false,
  });
  const put = (item: Item, access: Access): NameStep[] => {
    const { name, ...value } = item;
    const current = byName.get(name);
    const before = current && settingsOf(type, current);
    const after = settingsOf(type, item);
    const differs = before === undefined ? [] : differencesOf(before, after, String);
    if (current !== undefined && differs.length === 0) return [];
    const condition = current === undefined ? { if_new: true } : { if_match: current.etag };
    const change = { type, name, value, ...condition } as unknown as PolicyChange;
    const text = `${current === undefined ? "create" : "update"} ${type} ${name}: ${describe(item)}`;
    const isGranting = grantsAccess(type, before, after, access);
    return [{ type: `put_${type}`, subject: `${type} ${name}`, text, change, differs, isGranting }];
  };
  return {
    after: [...kept, ...(listed ?? [])],
    unlisted: listed === undefined ? [] : kept.map(({ name }) => `${type} ${name}`),
    steps: (access: Access) => [...gone.map(deletion), ...(listed ?? []).flatMap((item) => put(item, access))],
  };
}

function planClusterDomain(domain: string | undefined, present: ClusterDomain | undefined): NameStep[] {
  if (domain === undefined || domain === (present?.domain ?? DEFAULT_CLUSTER_DOMAIN)) return [];
  const change = { type: "cluster_domain", value: { domain }, if_match: present?.etag } as const;
  const text = `set the cluster domain to ${domain}`;
  return [{ type: "put_cluster_domain", subject: "cluster domain", text, change, differs: [], isGranting: false }];
}

/**
 * Returns the sections of an exported file. Omits the addresses that are in no network of the file.
 * @param access the networks of the file, with the cluster's servers
 */
export function exportedNames(
  { servers = [], domains = [], clusterDomain }: ObservedNames,
  access: Access,
  leaveOut: (what: string) => void,
): NameSections {
  const usable = (title: string, all: readonly string[], isUsable: (text: string) => boolean): string[] => {
    const kept = all.filter(isUsable);
    const lost = all.filter((text) => !kept.includes(text)).join(", ");
    if (lost !== "")
      leaveOut(`${kept.length > 0 ? "a part of " : ""}${title}, because no network of the file has ${lost}`);
    return kept;
  };
  const isInNetwork = (address: string) => access.flawOfAddress(address) === undefined;
  const inForce = new Set(access.servers.map(({ name }) => name));
  const names = servers.flatMap(({ name, addresses: all, description }) => {
    if (!inForce.has(name)) leaveOut(`the server ${name}, because a network, a group or a device has its name`);
    const addresses = inForce.has(name) ? usable(`the server ${name}`, all, isInNetwork) : [];
    return addresses.length === 0 ? [] : { name, addresses, description };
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
