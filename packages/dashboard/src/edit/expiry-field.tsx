/** The form field for the expiry of a device or a rule. */
import { localMomentReader } from "@arctic/client/portable";
import { isSuspended } from "@arctic/core/access";
import { RequestError } from "../api/request.ts";
import { Field } from "../parts/parts.tsx";
import type { TypedForm } from "./typed-form.ts";

export function ExpiryField({ current }: { readonly current: string | undefined }) {
  return (
    <Field label="Expires" hint="Such as 30d or 2027-03-31, in your time zone. Leave empty for no expiry">
      <input name="Expires" defaultValue={localTime(current)} />
    </Field>
  );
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
  if (!reading.ok) throw new RequestError(0, "INVALID_REQUEST", `Expires: "${typed}" ${reading.problem}`);
  const time = reading.value;
  if (Date.parse(time) > Date.now()) return time;
  const message = `Expires: this time has passed. Choose a later one, or delete the ${what}.`;
  throw new RequestError(0, "INVALID_REQUEST", message);
}

/** An instant in local time, such as `2027-03-31 14:00`. */
function localTime(instant: string | undefined): string {
  if (instant === undefined) return "";
  if (isSuspended({ expires_at: instant })) return "suspended";
  const date = new Date(instant);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16).replace("T", " ");
}
