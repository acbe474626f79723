/** Finds the expiry of a device whose suspension did not keep it. */

import type { Change, Client, Device } from "@arctic/client";
import { isSuspended, SUSPENDED_EXPIRY } from "@arctic/core/access";
import { readHistory } from "../history/configuration.ts";
import { EXIT, Failure } from "../host/failure.ts";

/**
 * Returns the expiry that a device had before it was suspended, from the history. Throws a Failure if the answering peer's
 * history does not tell.
 */
export async function expiryBeforeSuspension(client: Client, device: Device): Promise<string | undefined> {
  const { changes, gaps = [] } = await readHistory(client, (read) => suspensionIn(read, device) !== undefined);
  const suspension = suspensionIn(changes, device);
  const mayBeOutdated = gaps.some(({ until }) => until === undefined || until >= (suspension?.at ?? ""));
  if (suspension !== undefined && !mayBeOutdated) return suspension.before?.expires_at as string | undefined;
  throw new Failure(
    EXIT.general,
    "NOT_FOUND",
    `the answering peer's history does not include the expiry of ${device.name}. Nothing was changed.`,
    { next: `Give the expiry, such as 30d or never: arctic devices resume ${device.name} --expires TIME` },
  );
}

/**
 * Finds the latest change that suspended the device. It follows the device by its key, which survives a rename.
 * @param changes the newest first
 */
function suspensionIn(changes: readonly Change[], device: Device): Change | undefined {
  let key: unknown = device.public_key;
  for (const change of changes) {
    const { type, before, after } = change;
    if (type !== "device" || before === undefined || after === undefined || after.public_key !== key) continue;
    if (after.expires_at !== SUSPENDED_EXPIRY) return undefined;
    if (!isSuspended(before as Pick<Device, "expires_at">)) return change;
    key = before.public_key;
  }
  return undefined;
}
