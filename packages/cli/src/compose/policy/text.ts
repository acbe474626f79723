/** Describes the steps of a compose plan that change the policy. */

import type { Rule } from "@arctic/client";
import { differencesOf } from "@arctic/client/portable";
import type { ItemByType, ResourceType, Step } from "@arctic/controlplane";
import { clusterDomainIn, resourceOf } from "@arctic/controlplane";
import { ruleText } from "../../access/view.ts";
import { forwardingText } from "../../names/view.ts";

const REASONS = {
  pruned: "it is not in the file",
  /** Only without change sets. A later step recreates the rule. */
  replaced: "it refers to a network that is not in the file",
  revoked: "in the file, one of its sides has only devices whose keys are revoked",
};
export type DeletionReason = keyof typeof REASONS;

type NameOf = (peerId: string) => string;

/** What follows an item's name if a step creates or updates the item. */
const DETAILS: { readonly [Type in ResourceType]?: (item: ItemByType[Type], nameOf: NameOf) => string } = {
  network: ({ cidr, as, peer_ids, groups, masquerade, own_address }, nameOf) =>
    [
      `: ${cidr}`,
      as && ` as ${as}`,
      `${own_address ? ", the own address of" : " behind"} ${peer_ids.map(nameOf)}`,
      groups.length > 0 && `, in ${groups}`,
      masquerade && ", masqueraded",
    ]
      .filter(Boolean)
      .join(""),
  failover: ({ peer_ids }, nameOf) => `: ${peer_ids.map(nameOf)} share the private key for devices`,
  device: ({ peer_id }, nameOf) => ` at ${nameOf(peer_id)}`,
  server: ({ addresses }) => `: ${addresses}`,
  domain: (domain) => `: ${forwardingText(domain)}`,
  rule: (rule) => `: ${ruleText(rule as Rule)}`,
};

export function accessStepText({ type, present, wanted }: Step, why: DeletionReason, nameOf: NameOf): string {
  if (type === "defaults") return "set the device defaults";
  if (type === "range") return `set the device range to ${wanted?.cidr}`;
  if (type === "cluster_domain") return `set the cluster domain to ${clusterDomainIn(wanted)}`;
  if (type === "delegation") return `set the sign-in with ${wanted?.issuer}`;
  const former = present?.settings.name;
  if (wanted === undefined)
    return `delete ${type} ${former}: ${REASONS[why]}${type === "failover" ? ". Its gateways may still know its private key" : ""}`;
  if (resourceOf(type)?.isLock) return `${type === "block" ? "block" : "suspend"} ${wanted.name}`;
  if (former !== undefined && former !== wanted.name) return `rename ${type} ${former} to ${wanted.name}`;
  return `${present ? "update" : "create"} ${type} ${wanted.name}${DETAILS[type as ResourceType]?.(wanted as never, nameOf) ?? ""}`;
}

export function changedFields({ type, present, wanted }: Step, nameOf: NameOf): string[] {
  if (type !== "defaults" && (present === undefined || wanted === undefined || type === "range")) return [];
  const differs = differencesOf({ ...present?.settings, name: "" }, { ...wanted, name: "" }, nameOf);
  return differs.length === 0 && type === "rule" ? ["it referred to a deleted network"] : differs;
}
