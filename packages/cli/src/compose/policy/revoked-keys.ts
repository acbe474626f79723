/** Removes revoked keys from a compose file, so that the rest of an old file still applies. Pure. */

import type { Device, RevokedKey } from "@arctic/client";
import {
  narrowedRuleText,
  revocationText,
  selectsAny,
  skippedDeviceText,
  withoutAbsentDevices,
} from "@arctic/controlplane";
import type { Access } from "@arctic/core/access";
import { isOfPerson, selectorsOf } from "@arctic/core/internal";
import type { ComposeDevice, ComposeRule } from "./schema.ts";

/** A part of the file that the plan leaves out. */
export interface Skipped {
  readonly text: string;
  readonly reason: string;
}

interface AllowedDevices {
  /** The devices to apply. A device that was re-keyed in the cluster keeps its new key. */
  readonly devices: ComposeDevice[];
  /** The devices that stay deleted. */
  readonly absent: readonly ComposeDevice[];
  readonly skipped: readonly Skipped[];
}

export function allowedDevices(
  listed: readonly ComposeDevice[],
  present: readonly Device[],
  revokedKeys: readonly RevokedKey[],
): AllowedDevices {
  const revocationByKey = new Map(revokedKeys.map((revocation) => [revocation.public_key, revocation]));
  const absent: ComposeDevice[] = [];
  const skipped: Skipped[] = [];
  const devices = listed.flatMap((device) => {
    const revocation = revocationByKey.get(device.public_key);
    if (revocation === undefined) return device;
    const { name } = device;
    const current = present.find((other) => other.name === name);
    if (current === undefined) {
      absent.push(device);
      const reason = `${skippedDeviceText(name, revocation)}. Otherwise remove the device from the file`;
      skipped.push({ text: `device ${name}`, reason });
      return [];
    }
    skipped.push({
      text: `key of the device ${name}`,
      reason: `it ${revocationText(revocation)}, so the device keeps its new key. Put that key in the file: ${current.public_key}`,
    });
    return { ...device, public_key: current.public_key };
  });
  return { devices, absent, skipped };
}

/**
 * Returns a function that removes from a rule the devices that stay deleted, and the groups of people that the cluster does
 * not delegate. `reason` is present if the rule has changed.
 * @param after the networks after the plan
 * @param absent the devices that the plan leaves out
 */
export function ruleNarrower(after: Access, absent: Access, delegatedGroups: readonly string[] = []) {
  const isOfPeople = (selector: string) => delegatedGroups.includes(selector) || isOfPerson(selector);
  return (given: ComposeRule): { readonly rule: ComposeRule | undefined; readonly reason?: string } => {
    const isMissing = (selector: string) => isOfPeople(selector) && !selectsAny(after, selector);
    // People who cannot be told apart may still sign in under another group, so the rule must not lose their exception.
    const rule = given.except?.some(isMissing)
      ? undefined
      : withoutAbsentDevices(given, after, (selector) => selectsAny(absent, selector) || isOfPeople(selector));
    if (rule === given) return { rule };
    const missing = selectorsOf(given).filter(isMissing);
    if (missing.length === 0) return { rule, reason: narrowedRuleText(given, rule) };
    const remedy = "Run arctic sign-in setup, and apply the file again";
    return { rule, reason: `nobody can sign in as ${missing.join(", ")} in this cluster. ${remedy}` };
  };
}
