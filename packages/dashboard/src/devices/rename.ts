import type { Device } from "@arctic/client";
import { createBatch } from "@arctic/client/internal";
import { countText } from "@arctic/client/portable";
import { deviceRenaming, rulesNamingDevice } from "@arctic/controlplane";
import { readName } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { mistakeAt, readPages, request } from "../api/request.ts";
import type { Question } from "../parts/confirm.tsx";
import type { State } from "../state/cluster.ts";

/** Renames a device, and the rules that name it, in one change set, as `arctic devices update --name` does. */
export function renaming(state: State, device: Device): Question {
  const own = rulesNamingDevice(state.rules, device.name);
  return {
    title: `Rename ${device.name}?`,
    lines: [
      "Its file keeps working.",
      ...(own.length === 0 ? [] : [`Changes ${countText(own.length, "rule")} with it.`]),
    ],
    noteLabel: "New name",
    act: async (typed) => {
      const name = newName(typed, device);
      const rules = await readPages("/v1/access/rules", "rules");
      const changes = deviceRenaming(rules, device, name, fieldsOf(POLICY_FIELDS.device, device));
      await request("POST", "/v1/access/changes", {
        headers: { "x-arctic-batch": createBatch("rename") },
        body: { changes },
      });
    },
  };
}

function newName(typed: string, device: Device): string {
  const name = readName(typed);
  if (!name.ok) throw mistakeAt("New name", `"${typed}" ${name.problem}`);
  if (name.value === device.name) throw mistakeAt("New name", "The device already has this name.");
  return name.value;
}
