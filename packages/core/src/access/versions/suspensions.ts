/**
 * A suspension locks a device's key out until an operator resumes it. It has a subject of its own, so no edit, renewal or
 * rename of the device replaces it.
 */

import { isJsonObject } from "../../encoding/json.ts";
import { hasShape, object, optional } from "../../encoding/shape.ts";
import { instant } from "../../identity/fields.ts";
import type { ClientId } from "../../identity/id.ts";
import type { LiveRecord } from "../../registry/record.ts";
import { isResumptionByBatch } from "../stored/resumption-batches.ts";
import type { Edit } from "./basis.ts";
import { deviceKeyOf } from "./basis.ts";
import { authorship, type Versions } from "./versions.ts";

/** The suspension of a device's key. */
export interface Suspension {
  /** The expiry that the device has after its resumption. Absent if the device never expires. */
  readonly expires_at?: string | undefined;
  /** Present for an enrolled device whose person has replaced the suspended key: that key. */
  readonly former_key?: string | undefined;
  readonly changed_at: string;
  readonly changed_by: ClientId;
}

export const SUSPENSION_PREFIX = "suspension:";

const suspensionShape = object({ expires_at: optional(instant) });

/** The value that ends a suspension. A deletion would stay in force if a stolen credential's decisions were undone. */
export const RESUMED = { resumed: true } as const;

/** Whether a record of a suspension's subject suspends the key. */
export function isSuspending(record: LiveRecord | undefined): boolean {
  const value = record?.body.value;
  return isJsonObject(value) && value.resumed !== true;
}

/** Returns the suspensions by public key. A resumption ends only the suspensions that its author had seen. */
export function suspensionsIn(edits: readonly Edit[], versions: Versions): Map<string, Suspension> {
  const suspensions = new Map<string, Suspension>();
  for (const edit of edits) {
    const { subject, record } = edit;
    if (!subject.startsWith(SUSPENSION_PREFIX) || !isSuspending(record) || !versions.headsOf(subject).includes(edit))
      continue;
    const key = subject.slice(SUSPENSION_PREFIX.length);
    if (edits.some((other) => isResumptionByBatch(other.record, record) && deviceKeyOf(other) === key)) continue;
    const value: unknown = record.body.value;
    const expires_at = hasShape(suspensionShape, value) ? value.expires_at : undefined;
    suspensions.set(key, { expires_at, ...authorship(edit) });
  }
  return suspensions;
}

/**
 * Extends the suspensions to the enrolled devices that have the name of a suspended key. A person may replace a key, or add
 * a deleted device again, at a gateway that has missed the suspension.
 */
export function withLaterKeys(
  suspensions: ReadonlyMap<string, Suspension>,
  nameOf: (publicKey: string) => string | undefined,
  devices: readonly { readonly name: string; readonly public_key: string }[],
): Map<string, Suspension> {
  const inherited = [...suspensions].flatMap(([former_key, suspension]) => {
    const name = nameOf(former_key);
    const device = name === undefined ? undefined : devices.find((one) => one.name === name);
    return device === undefined ? [] : [[device.public_key, { ...suspension, former_key }] as const];
  });
  return new Map([...inherited, ...suspensions]);
}
