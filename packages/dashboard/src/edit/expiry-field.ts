/** The form field for the expiry of a device or a rule. */
import { localMomentReader } from "@arctic/client/portable";
import { isSuspended } from "@arctic/core/access";
import { mistakeAt } from "../api/request.ts";
import type { FieldSpec, TypedForm } from "../form/typed-form.ts";
import type { Line } from "../parts/folded.tsx";
import { timeText } from "../parts/format.ts";
import { NO_ACCESS_CHANGE } from "./effects.ts";

export function expiryField(current: string | undefined): FieldSpec {
  const hint = "Such as 30d or 2027-03-31, in your time zone. Leave empty for no expiry";
  return { label: "Expires", path: "expires_at", hint, initial: localTime(current) };
}

/** Adds a change of the expiry to the effects, which describe only the present. */
export function withExpiry(
  effects: readonly Line[],
  what: "device" | "rule",
  before?: string,
  after?: string,
): readonly Line[] {
  if (before === after) return effects;
  const line = after === undefined ? `The ${what} no longer expires.` : `The ${what} expires on ${timeText(after)}.`;
  return [line, ...effects.filter((one) => one !== NO_ACCESS_CHANGE)];
}

/** Reads the field. An untouched field keeps the old value: the field omits seconds, so parsing it would shift the time. */
export function expiryIn(form: TypedForm, what: "device" | "rule", current: string | undefined): string | undefined {
  return form.text("Expires") === localTime(current) ? current : expiryFrom(form.text("Expires"), what);
}

/**
 * Reads an expiry, and rejects a time in the past as a typing mistake. The agent accepts a past expiry, because a rollback may
 * restore it. Throws RequestError.
 */
export function expiryFrom(typed: string, what: "device" | "rule"): string | undefined {
  if (/^(never)?$/i.test(typed)) return undefined;
  const reading = localMomentReader("expiry")(typed);
  if (!reading.ok) throw mistakeAt("Expires", `"${typed}" ${reading.problem}`);
  const time = reading.value;
  if (Date.parse(time) > Date.now()) return time;
  throw mistakeAt("Expires", `This time has passed. Choose a later one, or delete the ${what}.`);
}

/** An instant in local time, such as `2027-03-31 14:00`. */
function localTime(instant: string | undefined): string {
  if (instant === undefined) return "";
  if (isSuspended({ expires_at: instant })) return "suspended";
  const date = new Date(instant);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16).replace("T", " ");
}
