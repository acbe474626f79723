/** Decides whether a step of a plan grants access. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { RouteInput } from "@arctic/client/schema";
import type { Access, Network, Rule } from "@arctic/core/access";
import { escapesException, uncut } from "@arctic/core/internal";
import { deviceGrants } from "./device.ts";
import { networkGrants } from "./network.ts";
import { covers, hasNewItem } from "./resource.ts";
import { ruleGrants } from "./rule.ts";

/** Returns a step's line of output, marked if the step grants access. */
export function withGrantMark(text: string, isGranting: boolean): string {
  return isGranting ? `${text}  [grants access]` : text;
}

/**
 * Whether the new settings of a subject allow something that its old settings do not. Each subject is judged alone, so a new rule
 * grants access even if another rule allows the same.
 * @param before `undefined` if the subject is created
 * @param access the networks and rules after the whole plan
 */
export function grantsAccess(type: string, before: Settings | undefined, after: Settings, access: Access): boolean {
  const isMember = before !== undefined && ["network", "device", "server"].includes(type);
  if (isMember && escapesException(before as Settings & Network, after as Settings & Network, access.exceptions))
    return true;
  switch (type) {
    case "device":
      return before === undefined || deviceGrants(before, after);
    case "delegation":
      return before === undefined || delegationGrants(before, after, access);
    case "range":
    case "suspension":
    case "revoked_key":
    case "block":
    case "defaults":
    case "cluster_domain":
      return false;
    case "server":
      return hasNewItem(before?.addresses ?? [], after.addresses) && selectorsInRules(access).has(String(after.name));
    case "domain":
      return hasNewItem(before?.to ?? [], after.to);
    case "failover":
      return (
        before === undefined || before.public_key !== after.public_key || hasNewItem(before.peer_ids, after.peer_ids)
      );
    case "network":
      return networkGrants(before as Network | undefined, after as unknown as Network, access);
    case "rule":
      return before === undefined || ruleGrants(before as unknown as Rule, after as unknown as Rule, access);
    case "service":
      return before === undefined || serviceGrants(before, after);
    default:
      return before === undefined || peerGrants(before, after);
  }
}

/** Whether a service carries traffic that it did not carry before. */
export function serviceGrants(before: Settings, after: Settings): boolean {
  const routesOf = ({ routes = [] }: Settings) => routes as readonly RouteInput[];
  const isCarried = ({ source_cidr, dest_cidr }: RouteInput) =>
    routesOf(before).some((old) => covers(old.source_cidr, source_cidr) && covers(old.dest_cidr, dest_cidr));
  const fields = ["target_peer_id", "requires_interface", "interface_parent", "desired_ipv4_cidr", "desired_ipv6_cidr"];
  return (
    fields.some((field) => after[field] && after[field] !== before[field]) ||
    (before.follows_rules === true && after.follows_rules !== true) ||
    !routesOf(after).every(isCarried)
  );
}

/** Whether a peer opens its API or its dashboard. */
export function peerGrants(before: Settings, after: Settings): boolean {
  const opensApi = after.api_access === "full" && before.api_access !== "full";
  return opensApi || (after.dashboard === true && before.dashboard !== true);
}

/** A plan may judge thousands of servers against the same rules. */
const selectorsByAccess = new WeakMap<Access, ReadonlySet<string>>();

function selectorsInRules(access: Access): ReadonlySet<string> {
  const selectors =
    selectorsByAccess.get(access) ??
    new Set(access.rules.flatMap(({ from, to }) => [...from, ...to]).map((selection) => uncut(selection).selector));
  selectorsByAccess.set(access, selectors);
  return selectors;
}

function delegationGrants(before: Settings, after: Settings, { delegatedGroups, exceptions }: Access): boolean {
  return (
    (delegatedGroups.some((group) => exceptions.has(group)) && hasNewItem(after.groups, before.groups)) ||
    ["issuer", "client_id", "range"].some((field) => after[field] !== before[field]) ||
    ["devices_per_person", "lease_seconds"].some((field) => Number(after[field]) > Number(before[field])) ||
    Number(after.max_age_seconds || Infinity) > Number(before.max_age_seconds || Infinity) ||
    ["groups", "peer_ids"].some((field) => hasNewItem(before[field], after[field]))
  );
}
