/** Suspends and resumes a device, as `arctic devices suspend` and `resume` do. */
import type { Device } from "@arctic/client";
import { withExplicitRemovals } from "@arctic/client/internal";
import { SUSPENDED_EXPIRY } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { RequestError, request, unchangedSince } from "../api/request.ts";
import { expiryFrom } from "../edit/expiry-field.tsx";
import type { Question } from "../parts/confirm.tsx";

export function suspension(device: Device, notes: readonly string[]): Question {
  return {
    title: `Suspend ${device.name}?`,
    lines: [
      "Its connections end. It keeps its key and its rules, so its file works again when you resume it.",
      ...notes,
    ],
    act: () => putExpiry(device, SUSPENDED_EXPIRY),
  };
}

/** A suspension replaces the expiry. An empty answer is refused, so that a temporary device does not become permanent. */
export function resumption(device: Device): Question {
  return {
    title: `Resume ${device.name}?`,
    lines: ["Its file works again. The history shows the expiry that it had."],
    noteLabel: "Expires, such as 30d, 2027-03-31 or never",
    act: async (typed) => {
      if (typed === "") throw new RequestError(0, "INVALID_REQUEST", "Expires: write a time, or never.");
      await putExpiry(device, expiryFrom(typed, "device"));
    },
  };
}

function putExpiry(device: Device, expires_at: string | undefined): Promise<unknown> {
  const body = withExplicitRemovals("device", device, { ...fieldsOf(POLICY_FIELDS.device, device), expires_at });
  return request("PUT", `/v1/devices/${device.name}`, { body, headers: unchangedSince(device.etag) });
}
