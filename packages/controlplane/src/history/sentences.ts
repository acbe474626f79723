/** Describes a change in the history in words, without keys and without the API's field names. Pure. */

import { differencesOf, settingsText } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import { isSuspended, SUSPENDED_EXPIRY } from "@arctic/core/access";
import { clusterDomainIn, resourceOf } from "../resources/table.ts";

export type Described = Pick<Change, "type" | "name" | "action" | "before" | "after">;

/** The words for the fields whose names are not words. Other fields only lose their underscores. */
const WORDS: Readonly<Record<string, string>> = {
  cidr: "addresses",
  as: "mapped to",
  peer_id: "gateway",
  source_peer_id: "source",
  target_peer_id: "target",
  expires_at: "expiry",
  lease_seconds: "lease in seconds",
  max_age_seconds: "maximum age in seconds",
  is_relay: "relay",
  api_access: "API access",
  requires_interface: "own interface",
  desired_ipv4_cidr: "IPv4 address",
  desired_ipv6_cidr: "IPv6 address",
  bandwidth_limit_mbps: "limit in Mbit/s",
  peer_ids: "gateways",
};

/** @param nameOf turns the ids of peers and clients into names */
export function sentenceOf({ type, name, action, before, after }: Described, nameOf: (id: string) => string): string {
  if (type === "cluster_domain") return `set the cluster domain to ${clusterDomainIn(after)}`;
  if (type === "range") return `set the device range to ${after?.cidr ?? "its default"}`;
  if (type === "setting")
    return action === "created" ? "required approvals for services" : "no longer required approvals";
  if (type === "peer" && action !== "changed") return `${action === "created" ? "added" : "removed"} peer ${name}`;
  if (type === "suspension" && action !== "changed") return `${after ? "suspended" : "resumed"} ${name}`;

  const resource = resourceOf(type);
  const title = resource?.settingId ? resource.label : `${type === "suspension" ? "device" : type} ${name}`;
  const labelOf = (field: string) => WORDS[field] ?? field.replaceAll("_", " ");
  const textOf = (text: string) =>
    text === SUSPENDED_EXPIRY ? "suspended" : nameOf(text).replace(/^([\d-]+)T(\d\d:\d\d):[\d.]+Z$/, "$1 $2 UTC");
  const sentence = (start: string, details: readonly string[]) =>
    details.length === 0 ? start : `${start}: ${details.join(", ")}`;
  if (before === undefined || after === undefined)
    return sentence(
      `${action} ${title}`,
      settingsText({ ...(after ?? before), public_key: undefined }, textOf, labelOf),
    );

  const detailsBeyond = (field: string) => {
    const told = { [field]: before[field], ...("public_key" in before && { public_key: before.public_key }) };
    return [
      ...(before.public_key === after.public_key ? [] : ["a new key"]),
      ...differencesOf(before, { ...after, ...told }, textOf, labelOf),
    ];
  };
  if (type === "device" && isSuspended(before) !== isSuspended(after))
    return sentence(`${isSuspended(after) ? "suspended" : "resumed"} ${name}`, detailsBeyond("expires_at"));
  const isRenamed = resource !== undefined && before.name !== after.name;
  return isRenamed
    ? sentence(`renamed ${type} ${before.name} to ${name}`, detailsBeyond("name"))
    : sentence(`changed ${title}`, detailsBeyond(""));
}

/** Describes a command's steps if they only rename one device or one network, with the rules that follow it. */
export function renameSentenceOf(steps: readonly Change[]): string | undefined {
  const [one, other, third] = steps.filter(({ type, action }) => type !== "rule" || action !== "changed");
  if (one === undefined || third !== undefined || one.batch?.command === "compose apply") return undefined;
  if (other === undefined)
    return one.before && one.after && one.before.name !== one.after.name ? one.summary : undefined;
  const before = one.before ?? other.before;
  const after = one.after ?? other.after;
  const isRename = one.type === "device" && before?.public_key === after?.public_key && before?.name !== after?.name;
  return isRename ? sentenceOf({ ...one, name: String(after?.name), before, after }, String) : undefined;
}
