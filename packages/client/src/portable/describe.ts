/** Describes changes to settings in human-readable text. */

/** The settings of a peer, a service or another subject, keyed by their API field names. */
export type Settings = Readonly<Record<string, unknown>>;

/** One text for each setting that differs, such as `routes: +10.0.0.0/24`. `nameOf` turns ids into names. */
export function differencesOf(
  before: Settings,
  after: Settings,
  nameOf: (id: string) => string,
  labelOf = fieldLabel,
): string[] {
  const textOf = (value: unknown) => (typeof value === "string" ? nameOf(value) : plainText(value)) || "none";
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((field) => {
    const [old, next] = [before, after].map((settings) => settings[field] ?? (field === "proxy" || undefined));
    if (JSON.stringify(old) === JSON.stringify(next)) return [];
    const label = labelOf(field);
    // On a device, an empty list overrides the cluster's default, and an absent list does not.
    if ("public_key" in after && Array.isArray(old ?? next) && (old === undefined || next === undefined))
      return `${label}: ${overrideText(field, old)} → ${overrideText(field, next)}`;
    // A rule without ports allows all of them.
    if (field === "ports" && (old === undefined || next === undefined))
      return `${label}: ${old ?? "all"} → ${next ?? "all"}`;
    if (!Array.isArray(old ?? next) || !Array.isArray(next ?? old)) return `${label}: ${textOf(old)} → ${textOf(next)}`;
    const [had = [], has = []] = [old, next].map((list) => ((list ?? []) as unknown[]).map(textOf));
    // Show gateways and resolvers in full, because their order expresses preference.
    if (field === "peer_ids" || field === "dns")
      return `${label}: ${had.join(" ") || "none"} → ${has.join(" ") || "none"}`;
    const removed = had.filter((text) => !has.includes(text)).map((text) => `-${text}`);
    const added = has.filter((text) => !had.includes(text)).map((text) => `+${text}`);
    return removed.length + added.length === 0 ? [] : `${label}: ${shortList([...removed, ...added])}`;
  });
}

/** One text for each setting that is not empty, such as `target_peer: lyon`. */
export function settingsText(settings: Settings, nameOf: (id: string) => string, labelOf = fieldLabel): string[] {
  return Object.entries(settings).flatMap(([field, value]) => {
    const texts = [value].flat().filter((one) => one || (one === false && field === "proxy"));
    if (field === "name" || texts.length === 0) return [];
    const list = texts.map((one) => (typeof one === "string" ? nameOf(one) : plainText(one)));
    return `${labelOf(field)}: ${shortList(list)}`;
  });
}

function overrideText(field: string, list: unknown): string {
  if (!Array.isArray(list)) return "default";
  return shortList(list) || (field === "routes" ? "auto" : "none");
}

function fieldLabel(field: string): string {
  return field.replace(/_id(s?)$/, "$1");
}

const MAX_LISTED = 8;

function shortList(texts: readonly string[]): string {
  const more = texts.length - MAX_LISTED;
  return texts.slice(0, MAX_LISTED).join(" ") + (more > 0 ? ` and ${more} more` : "");
}

function plainText(value: unknown): string {
  if (!(value instanceof Object)) return String(value ?? "");
  const { source_cidr, dest_cidr = "any", priority, weight } = value as Settings;
  if (priority === undefined) return JSON.stringify(value);
  const source = source_cidr === undefined ? "" : `${source_cidr}>`;
  return `${source}${dest_cidr}${priority === 0 ? "" : `@${priority}`}${weight === undefined ? "" : `*${weight}`}`;
}
