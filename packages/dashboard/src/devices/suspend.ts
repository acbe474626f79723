/** Suspends and resumes a device, as `arctic devices suspend` and `resume` do. */
import type { Device, PolicyChange } from "@arctic/client";
import { expiryChange } from "@arctic/controlplane";
import { SUSPENDED_EXPIRY } from "@arctic/core/access";
import { mistakeAt, request } from "../api/request.ts";
import { effectsOf } from "../edit/effects.ts";
import { expiryFrom } from "../edit/expiry-field.ts";
import type { Question } from "../parts/confirm.tsx";
import { timeText } from "../parts/format.ts";
import { expiryOf } from "./states.tsx";

export async function suspension({ name }: Device, notes: readonly string[]): Promise<Question> {
  const change: PolicyChange = { type: "suspension", name, value: {} };
  return {
    title: `Suspend ${name}?`,
    lines: [
      "Its connections end. It keeps its key and its rules, so its file works again when you resume it.",
      ...notes,
      ...(await effectsOf([change])),
    ],
    act: () => send(change),
  };
}

export async function resumption(device: Device): Promise<Question> {
  const change: PolicyChange = { type: "suspension", name: device.name, value: null };
  const title = `Resume ${device.name}?`;
  const expires_at = expiryOf(device);
  if (expires_at !== SUSPENDED_EXPIRY) {
    const expiry = expires_at === undefined ? "" : `, until ${timeText(expires_at)}`;
    return {
      title,
      lines: [`Its file works again${expiry}.`, ...(await effectsOf([change]))],
      act: () => send(change),
    };
  }
  // This suspension has replaced the expiry. An empty answer is refused, so that a temporary device does not become permanent.
  return {
    title,
    lines: ["Its file works again. The history shows its previous expiry."],
    noteLabel: "Expires, such as 30d, 2027-03-31 or never",
    act: async (typed) => {
      if (typed === "") throw mistakeAt("Expires", "Enter a time, or never.");
      await send(expiryChange(device, expiryFrom(typed, "device")), change);
    },
  };
}

function send(...changes: readonly PolicyChange[]): Promise<unknown> {
  return request("POST", "/v1/access/changes", { body: { changes } });
}
