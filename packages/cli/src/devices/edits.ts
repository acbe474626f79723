/** Changes to an existing device that need more than its own record. */

import type { Client, Device, DeviceInput, PolicyChange } from "@arctic/client";
import { deviceRenaming } from "@arctic/controlplane";
import { pickNamed } from "../access/changes.ts";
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

/** Returns the changes that rename a device, and the rules that name it. `value` must have the device's present key. */
export async function renamingOf(
  client: Client,
  before: Device,
  name: string,
  value: DeviceInput,
): Promise<PolicyChange[]> {
  return deviceRenaming(await client.allRules(), before, name, value);
}
