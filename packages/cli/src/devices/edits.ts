/** Changes to an existing device that need more than its own record. */

import type { Change, Client, Device, DeviceInput } from "@arctic/client";
import { isSuspended, SUSPENDED_EXPIRY } from "@arctic/core/access";
import { deviceRenaming, rulesNamingDevice } from "@arctic/planner";
import { pickNamed } from "../access/changes.ts";
import { takesChangeSets } from "../compat/single-changes.ts";
import { readHistory } from "../history/configuration.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { oneLine } from "../view/table.ts";

/** Returns the device with this name. Throws a Failure if there is none, or if a person has enrolled it. */
export function pickEditable(devices: readonly Device[], text: string): Device {
  const device = pickNamed("device", devices, text);
  const { name, person } = device;
  if (person === undefined) return device;
  throw new Failure(
    EXIT.general,
    "CONFLICT",
    oneLine(`${person.name} has enrolled ${name}, so an operator cannot change it.`),
    {
      next: `Its groups come from the provider, and its file from the sign-in page. To lock it out: arctic devices delete ${name}`,
    },
  );
}

/**
 * Renames a device, and the rules that name it, in one change set. `value` must have the device's present key. Throws a
 * Failure if a rule has the new name already, because the device would gain that rule's access.
 */
export async function renameDevice(client: Client, before: Device, name: string, value: DeviceInput): Promise<void> {
  const [status, rules] = await Promise.all([client.getAccess(), client.allRules()]);
  if (!takesChangeSets(status))
    throw new Failure(EXIT.general, "PEER_OUTDATED", "the answering agent is too old to rename a device.", {
      next: "Upgrade Arctic there, or ask another peer with --url. Nothing was changed.",
    });
  const [foreign] = rulesNamingDevice(rules, name);
  if (foreign !== undefined)
    throw new Failure(EXIT.general, "CONFLICT", `the rule ${foreign.name} refers to the name ${name} already.`, {
      next: "Choose another name, or first change that rule. Nothing was changed.",
    });
  await client.applyChanges(deviceRenaming(rules, before, name, value));
}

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
    `the answering peer's history does not say when ${device.name} was to expire. Nothing was changed.`,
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
