/** The steps that make a cluster's networks and rules match a compose file. */
import { ApiError, type Client, type Network, type Rule } from "@arctic/agent/client";
import type { PeerId } from "@arctic/core";
import { Access, type AccessDifference, accessDifference } from "@arctic/core/access";
import { putRule } from "../access/changes.ts";
import { ruleText } from "../access/view.ts";
import { type ComposeNetwork, type ComposeRule, networkOf } from "./access-schema.ts";
import type { Compose } from "./schema.ts";

export interface ObservedAccess {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly requiresApproval: boolean;
}

/** `etag`: what the plan saw. Absent if there was nothing of that name. */
export type AccessStep =
  | { readonly type: "put_network"; readonly network: ComposeNetwork; readonly etag: string | undefined }
  | { readonly type: "put_rule"; readonly rule: ComposeRule; readonly etag: string | undefined }
  | { readonly type: "delete_network"; readonly name: string; readonly etag: string }
  /** `isReplaced`: it names a network that is deleted, and a later step creates it anew. */
  | { readonly type: "delete_rule"; readonly name: string; readonly etag: string; readonly isReplaced: boolean };

export interface AccessPlan extends AccessDifference {
  readonly steps: readonly AccessStep[];
  /** Networks and rules that are not in the file and stay, such as `rule web`. */
  readonly unlisted: readonly string[];
  /** Present if a network of the file overlaps one that stays. */
  readonly conflict?: string;
}

const NOTHING: ObservedAccess = { networks: [], rules: [], requiresApproval: false };

/** Reads a cluster's networks and rules. Returns `undefined` if the agent is of 0.2, or if the client may not read them. */
export async function observeAccess(client: Client): Promise<ObservedAccess | undefined> {
  try {
    const [networks, rules, status] = await Promise.all([client.allNetworks(), client.allRules(), client.getAccess()]);
    return { networks, rules, requiresApproval: status.requires_approval };
  } catch (error) {
    if (error instanceof ApiError && ["NOT_FOUND", "FORBIDDEN"].includes(error.code)) return undefined;
    throw error;
  }
}

/**
 * Deletions come first, so that no step overlaps what a later one removes. A file without both sections leaves them alone.
 */
export function planAccess(
  compose: Pick<Compose, "networks" | "access">,
  { networks, rules }: ObservedAccess = NOTHING,
  idOf: (peer: string) => string | undefined,
  isPruning: boolean,
): AccessPlan {
  if (compose.networks === undefined && compose.access === undefined)
    return { steps: [], unlisted: [], opens: [], closes: [] };
  const [wantedNetworks, wantedRules] = [compose.networks ?? [], compose.access ?? []];
  const [otherNetworks, otherRules] = [unnamed(networks, wantedNetworks), unnamed(rules, wantedRules)];
  const [gone, kept] = isPruning ? [otherNetworks, []] : [[], otherNetworks];
  const goneNames = new Set(gone.map(({ name }) => name));
  const deleted = isPruning
    ? rules.filter((rule) => otherRules.includes(rule) || [...rule.from, ...rule.to].some((one) => goneNames.has(one)))
    : [];
  const resolved = wantedNetworks.map((network) => networkOf(network, idOf));
  const after = new Access([...kept, ...resolved], [...(isPruning ? [] : otherRules), ...wantedRules]);
  const [conflict] = resolved.flatMap(({ name }) => conflictText(name, after));
  const steps: AccessStep[] = [
    ...deleted.map((rule) => ({
      type: "delete_rule" as const,
      name: rule.name,
      etag: rule.etag,
      isReplaced: !otherRules.includes(rule),
    })),
    ...gone.map(({ name, etag }) => ({ type: "delete_network" as const, name, etag })),
    ...wantedNetworks.flatMap((network): AccessStep[] => {
      const current = networks.find(({ name }) => name === network.name);
      const isSame = current !== undefined && networkKey(current) === networkKey(networkOf(network, idOf));
      return isSame ? [] : [{ type: "put_network", network, etag: current?.etag }];
    }),
    ...wantedRules.flatMap((rule): AccessStep[] => {
      const current = rules.find((one) => one.name === rule.name && !deleted.includes(one));
      return current !== undefined && ruleKey(current) === ruleKey(rule)
        ? []
        : [{ type: "put_rule", rule, etag: current?.etag }];
    }),
  ];
  const oldestFirst = networks.toSorted((a, b) => a.changed_at.localeCompare(b.changed_at));
  return {
    steps,
    ...(conflict === undefined ? {} : { conflict }),
    unlisted: isPruning
      ? []
      : [...otherNetworks.map(({ name }) => `network ${name}`), ...otherRules.map(({ name }) => `rule ${name}`)],
    ...(steps.length === 0 ? { opens: [], closes: [] } : accessDifference(new Access(oldestFirst, rules), after)),
  };
}

export function isAccessStep(step: { readonly type: string }): step is AccessStep {
  return /^(put|delete)_(network|rule)$/.test(step.type);
}

/** The network or rule that a step is about. */
export function subjectOf(step: AccessStep): string {
  if (step.type === "put_network") return `network ${step.network.name}`;
  if (step.type === "put_rule") return `rule ${step.rule.name}`;
  return `${step.type === "delete_rule" ? "rule" : "network"} ${step.name}`;
}

export async function applyAccessStep(client: Client, step: AccessStep, idOf: (peer: string) => PeerId): Promise<void> {
  const writer = step.etag === undefined ? client.ifNew() : client.ifMatch(step.etag);
  switch (step.type) {
    case "put_network": {
      const { name, peers, ...network } = step.network;
      return void (await writer.putNetwork(name, { ...network, peer_ids: peers.map(idOf) }));
    }
    case "put_rule": {
      const { name, ...rule } = step.rule;
      return void (await putRule(writer, name, rule));
    }
    case "delete_network":
      return writer.deleteNetwork(step.name);
    case "delete_rule":
      return writer.deleteRule(step.name);
  }
}

export function accessStepText(step: AccessStep): string {
  const verb = step.etag === undefined ? "create" : "update";
  switch (step.type) {
    case "put_network": {
      const { name, cidr, as, peers, groups, masquerade } = step.network;
      const more = [
        as && ` as ${as}`,
        ` behind ${peers.join(",")}`,
        groups.length > 0 && `, in ${groups.join(",")}`,
        masquerade && ", masqueraded",
      ];
      return `${verb} network ${name}: ${cidr}${more.filter(Boolean).join("")}`;
    }
    case "put_rule":
      return `${verb} rule ${step.rule.name}: ${ruleText(step.rule)}`;
    case "delete_network":
      return `delete network ${step.name}: it is not in the file`;
    case "delete_rule":
      return `delete rule ${step.name}: ${step.isReplaced ? "it names a network that is not in the file" : "it is not in the file"}`;
  }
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

function networkKey({ cidr, as, peer_ids, groups, masquerade }: ReturnType<typeof networkOf>): string {
  return JSON.stringify([cidr, as, peer_ids, groups.toSorted(), masquerade]);
}

function ruleKey({ from, to, ports, proxy = true }: ComposeRule | Rule): string {
  return JSON.stringify([proxy, ...[from, to, ports].map((list) => list && [...new Set(list)].sort())]);
}
