/** Warnings for commands that revoke or reinstate a device's key. */

import type { Client, Device, RevokedKey, Rule } from "@arctic/client";
import { failoverOf, networksOfDevice, selectorsInside } from "@arctic/core/access";
import { selectorsOf } from "@arctic/core/internal";
import { unlessForbidden } from "../access/observe.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export function warn(lines: readonly string[]): void {
  for (const line of lines) say(oneLine(`Warning: ${line}`));
}

/**
 * Returns a warning for each rule that refers to the device by name or address. Ignores rules that refer only to its
 * groups.
 */
export function ruleWarnings(device: Device, rules: readonly Rule[]): string[] {
  const names = networksOfDevice(device).map(({ name }) => name);
  return rules.flatMap((rule) => {
    const remedy = `Change the rule, or run: arctic access delete ${rule.name}`;
    const name = selectorsOf(rule).find((selector) => names.includes(selector));
    if (name !== undefined)
      return `the rule ${rule.name} refers to ${name}, so no other device can get that name. ${remedy}`;
    const [address] = selectorsInside(device, rule);
    if (address === undefined) return [];
    return `the rule ${rule.name} refers to ${address} of ${device.name}, so no other device can get that address. ${remedy}`;
  });
}

/**
 * Returns warnings about gateways that may still accept these devices' current keys after a revocation. A failed read
 * does not throw.
 */
export async function gatewayWarnings(client: Client, devices: readonly Device[]): Promise<string[]> {
  if (devices.length === 0) return [];
  const [peers, failovers] = await Promise.all([
    client.allPeers().catch(() => []),
    client.allFailovers().catch(() => []),
  ]);
  const gateways = new Set(devices.flatMap(({ peer_id }) => failoverOf(failovers, peer_id)?.peer_ids ?? peer_id));
  return peers
    .filter(({ id, is_down, is_unknown }) => (is_down || is_unknown) && gateways.has(id))
    .map(
      ({ name, is_down }) =>
        `the gateway ${name} is ${is_down ? "down" : "out of reach"}, and locks the key out only when it receives this change.`,
    );
}

/** Warns that a revoked key works again, and says when and by whom it was revoked. */
export function warnIfReinstated(name: string, reinstated: RevokedKey | undefined): void {
  if (reinstated === undefined) return;
  const { device, revoked_at, revoked_by, revoked_by_name: author = revoked_by } = reinstated;
  warn([
    `this key of ${device} was revoked at ${revoked_at} by ${author}, and now works again. To lock it out: arctic devices delete ${name}`,
  ]);
}

/** Warns if people's devices do not follow a new device range. The delegation has a range of its own. */
export async function warnOfOtherRange(client: Client, range: string): Promise<void> {
  const { delegation } = (await unlessForbidden(client.getSignIn())) ?? {};
  if (delegation === undefined || delegation.range === range) return;
  warn([
    `people's devices keep getting addresses from ${delegation.range}. To change that, which locks out the enrolled devices outside the new range: arctic sign-in setup --range ${range}`,
  ]);
}
