/** Plans suspensions and resumptions, and keeps a suspension through every other edit of its device. */

import type { DeviceInput } from "@arctic/client/schema";
import type { SigningFacts } from "@arctic/client/signing";
import { type Device, isSuspended, SUSPENDED_EXPIRY } from "@arctic/core/access";
import { fieldsOf, isSuspending, POLICY_FIELDS } from "@arctic/core/internal";
import { Refusal } from "../base/refusal.ts";
import { knownDevicesOf } from "../devices/enrolled.ts";
import { existing, type Requested } from "./items.ts";
import type { ChangeScene, Planned } from "./planned.ts";

/**
 * Returns the suspension that a device has after an edit: `null` to end it, and `undefined` to write none.
 * Throws Refusal if a resumed device's expiry is unknown.
 * @param suspends whether the change set suspends or resumes the device. `undefined` if it does neither.
 */
export function suspensionAfter(
  scene: ChangeScene,
  before: Device | undefined,
  after: Device,
  suspends: boolean | undefined,
): SigningFacts["suspension"] {
  const { policy } = scene;
  const stored = policy.suspensions.get(after.public_key) ?? policy.suspensions.get(before?.public_key ?? "");
  const wasSuspended = stored !== undefined || (before !== undefined && isSuspended(before));
  const staysSuspended = suspends ?? (isSuspended(after) || wasSuspended);
  const hasRecord = stored !== undefined || isSuspending(policy.recordOf(`suspension:${after.public_key}`));
  if (!staysSuspended && isSuspended(after))
    throw new Refusal(
      "CONFLICT",
      `the expiry of ${after.name} is unknown: arctic devices resume ${after.name} --expires TIME`,
    );
  if (!staysSuspended) return wasSuspended || hasRecord ? null : undefined;
  return { expires_at: (isSuspended(after) ? (stored ?? before ?? after) : after).expires_at };
}

/** @param devices the set's changes of devices. Such a change also carries its device's suspension. */
export function planSuspensions(
  scene: ChangeScene,
  changes: readonly Requested<"suspension">[],
  devices: readonly Requested<"device">[],
): Planned[] {
  if (changes.length === 0) return [];
  const { peer, policy } = scene;
  const changed = new Set(devices.map(({ name }) => name));
  const byName = new Map(
    knownDevicesOf(peer)
      .toReversed()
      .map((device) => [device.name, device]),
  );
  const seen = new Set<string>();
  return changes.map((change): Planned => {
    const { name, value } = change;
    if (seen.has(name))
      throw new Refusal("INVALID_REQUEST", `two changes are about the suspension of ${name}: remove one`);
    seen.add(name);
    if (changed.has(name)) return { change, facts: undefined };
    const device = byName.get(name);
    const public_key =
      device?.public_key ?? value?.public_key ?? existing("device", name, policy.allDevices).public_key;
    const stored = policy.suspensions.get(public_key);
    if (value === null && stored === undefined && device?.expires_at !== SUSPENDED_EXPIRY)
      throw new Refusal("CONFLICT", `the device ${name} is not suspended`);
    if (device === undefined || device.person !== undefined)
      return { change, facts: { public_key: stored?.former_key ?? public_key } };
    const after = { ...device, expires_at: (stored ?? device).expires_at };
    const suspension = suspensionAfter(scene, device, after, value !== null);
    const signed = fieldsOf(POLICY_FIELDS.device, after) as DeviceInput;
    return { change, facts: { device: signed, suspension } };
  });
}
