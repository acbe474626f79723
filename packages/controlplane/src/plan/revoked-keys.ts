/** Finds what compose files and rollbacks must leave out because a device's key is revoked, and explains it. Pure. */

import type { RevokedKey } from "@arctic/client/schema";
import type { Access, Rule } from "@arctic/core/access";
import { selectorsOf } from "@arctic/core/internal";
import { narrowedRule, selectsAny } from "../resources/rule.ts";

/** `revoked_by` is a client's name or id. */
export type Revocation = Omit<RevokedKey, "revoked_by"> & { readonly revoked_by: string };

export function revocationText({ revoked_at, revoked_by, revoked_by_name }: Revocation): string {
  return `was revoked at ${revoked_at.replace(/\.\d+Z$/, "Z")} by ${revoked_by_name ?? revoked_by}`;
}

/** Explains why a plan does not create a device, and names the remedy. */
export function skippedDeviceText(name: string, revocation: Revocation): string {
  // Print standard base64: a base64url key may begin with a hyphen, and would be read as a flag.
  const base64Key = `${revocation.public_key.replaceAll("-", "+").replaceAll("_", "/")}=`;
  return (
    `its key ${revocationText(revocation)}, and stays locked out. For a new key, run: arctic devices add ${name} --peer GATEWAY --reinstate. ` +
    `If the old key is safe, add --public-key=${base64Key}`
  );
}

/**
 * Removes a rule's selectors that match only absent devices, which an agent would refuse. See {@link narrowedRule}.
 * @param access the networks after the plan
 * @param isAbsent whether a selector matches a device that the plan leaves out
 */
export function withoutAbsentDevices<T extends Rule>(
  rule: T,
  access: Access,
  isAbsent: (selector: string) => boolean,
): T | undefined {
  return narrowedRule(rule, (selector) => !isAbsent(selector) || selectsAny(access, selector));
}

/** Describes how {@link withoutAbsentDevices} changed a rule. */
export function narrowedRuleText(rule: Rule, narrowed: Rule | undefined): string {
  if (narrowed === undefined) return "one of its sides has only devices whose keys are revoked, so it is left out";
  const kept = selectorsOf(narrowed);
  const dropped = new Set(selectorsOf(rule).filter((selector) => !kept.includes(selector)));
  return `it applies without ${[...dropped].join(", ")}, because of a revoked key`;
}
