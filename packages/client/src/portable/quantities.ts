/** Counts, sizes, rates and ages, as the CLI and the dashboard show them. */

/** Formats a count with its noun, such as `1 step` or `2 steps`. */
export function countText(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Formats a size with three digits and a binary unit, such as `1.50 MiB`. */
export function bytesText(bytes: number): string {
  const { value, unit } = scaled(bytes, 1024, ["B", "KiB", "MiB", "GiB", "TiB"]);
  return `${unit === "B" || value >= 100 ? Math.round(value) : value.toPrecision(3)} ${unit}`;
}

/** Formats a rate, such as `1.2 Mbit/s`. Returns a dash if there is no rate. */
export function rateText(bitsPerSecond: number | undefined): string {
  if (bitsPerSecond === undefined) return "–";
  const { value, unit } = scaled(bitsPerSecond, 1000, ["bit/s", "kbit/s", "Mbit/s", "Gbit/s"]);
  return `${unit === "bit/s" || value >= 100 ? Math.round(value) : value.toFixed(1)} ${unit}`;
}

/** Formats a past time in its largest whole unit, such as `5 min ago`. Returns `-` if there is no time. */
export function agoText(at: string | null | undefined, now: number): string {
  const seconds = Math.floor((now - Date.parse(at ?? "")) / 1000);
  if (Number.isNaN(seconds)) return "-";
  if (seconds < 1) return "now";
  if (seconds < 60) return `${seconds} s ago`;
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min ago`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3_600)} h ago`;
  return `${countText(Math.floor(seconds / 86_400), "day")} ago`;
}

function scaled(amount: number, step: number, units: readonly string[]): { value: number; unit: string | undefined } {
  let power = 0;
  while (amount >= step ** (power + 1) && power < units.length - 1) power += 1;
  return { value: amount / step ** power, unit: units[power] };
}
