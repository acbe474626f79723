const DAY_MS = 86_400_000;

/** Formats a time as every command prints it: in UTC, such as `2027-03-01T14:05:09Z`. */
export function timeText(at: string): string {
  return at.replace(/\.\d+Z$/, "Z");
}

export function yesNo(value: boolean): string {
  return value ? "yes" : "no";
}

/** The `expires_at` of a license that never expires. */
export const NEVER_EXPIRES = "9999-12-31T23:59:59.999Z";
/** The `max_nodes` and `max_services` of a license without limits. */
export const NO_LIMIT = Number.MAX_SAFE_INTEGER;

/** Formats a license's expiry, such as `2027-01-01T10:00:00.000Z (in 364 days)`. */
export function expiryText(expiresAt: string, now: number): string {
  if (expiresAt === NEVER_EXPIRES) return "never";
  const days = Math.floor((Date.parse(expiresAt) - now) / DAY_MS);
  return `${expiresAt} (${days >= 0 ? `in ${days} days` : `${-days} days ago`})`;
}

export function limitText(limit: number): string {
  return limit === NO_LIMIT ? "no limit" : String(limit);
}
