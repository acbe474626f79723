/** Serves gateways of 0.4 to 0.6, which do not read suspensions. They lock out a device that has expired. */

import { type Device, SUSPENDED_EXPIRY, signedPartsOfDevice } from "@arctic/core/access";

/** Returns the record of a device that is suspended or resumed. The note tells a resumption from that of a 0.6 CLI. */
export function partsBesideSuspension(device: Omit<Device, "name">, isSuspended: boolean) {
  if (isSuspended) return signedPartsOfDevice({ ...device, expires_at: SUSPENDED_EXPIRY });
  const { value, notes } = signedPartsOfDevice(device);
  return { value, notes: { ...notes, resumes: true } };
}

/**
 * Returns the statement of an expired device with the key of a suspended enrolled device. An enrolled device yields its
 * key to an operator's device, so a 0.6 gateway locks it out. Later releases ignore this record.
 */
export function standInStatement(public_key: string, isSuspended: boolean) {
  const tag = public_key
    .toLowerCase()
    .replace(/[^a-z0-9]/g, "")
    .slice(0, 16);
  const peer_id = `peer_${"0".repeat(26)}`;
  const value = { peer_id, public_key, address: "240.255.255.254", groups: [], expires_at: SUSPENDED_EXPIRY };
  return {
    subject: `device:suspended-${tag}` as const,
    value: isSuspended ? value : undefined,
    notes: { stands_in: true },
  };
}
