import { foldedWord, listReader, type Reading } from "@arctic/core/readers";
import * as z from "zod";

/** The setting that names a host's uplinks, and the report about them. */

export interface UplinkSetting {
  readonly name: string;
  /** Whether the uplink is used only while the others are down. */
  readonly isBackup: boolean;
}

export const MAX_UPLINKS = 8;

/** Reads `NAME[:backup]`, comma-separated. An empty text names no uplink. */
export function readUplinks(text: string): Reading<readonly UplinkSetting[]> {
  const read = listReader(readUplink)(text);
  if (!read.ok) return read;
  const names = read.value.map(({ name }) => name);
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated !== undefined) return { ok: false, problem: `lists ${repeated} twice` };
  if (names.length > MAX_UPLINKS) return { ok: false, problem: `lists more than ${MAX_UPLINKS} interfaces` };
  if (names.length > 0 && read.value.every(({ isBackup }) => isBackup))
    return { ok: false, problem: "lists only backups: add the primary uplink" };
  return read;
}

function readUplink(given: unknown): Reading<UplinkSetting> {
  const [name = "", ...words] = String(given)
    .split(":")
    .map((part) => part.trim());
  if (!/^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,14}$/.test(name))
    return { ok: false, problem: "is not an interface name: ip link lists them" };
  if (words.length > 0 && foldedWord(words.join(":")) !== "backup")
    return { ok: false, problem: "has an unknown suffix: only :backup is allowed" };
  return { ok: true, value: { name, isBackup: words.length > 0 } };
}

/**
 * The states of an uplink:
 * - `up`: peers answer on it.
 * - `tcp_only`: peers answer only TCP.
 * - `down`: peers answer on another uplink, but not on this uplink.
 * - `unknown`: no peer answers on any uplink.
 * - `missing`: the host has no such interface, or the interface has no carrier, route or address of its own.
 */
export const UPLINK_STATES = ["up", "tcp_only", "unknown", "down", "missing"] as const;
export type UplinkState = (typeof UPLINK_STATES)[number];

const count = z.int().min(0);

export const uplinkSchema = z.strictObject({
  name: z.string(),
  is_backup: z.boolean(),
  state: z.enum(UPLINK_STATES),
  /** Present unless the uplink is up: tells the user what is wrong and what to do. */
  reason: z.string().optional(),
  /** `all`: the best uplink, which carries TCP and everything else. `tcp`: it carries a share of TCP. */
  carries: z.enum(["all", "tcp", "nothing"]),
  addresses: z.array(z.string()),
  rtt_ms: z.number().min(0).optional(),
  /** The share of recent probes that got no answer, from 0 to 1. */
  loss: z.number().min(0).optional(),
  /** The kernel's counters for the interface. They include other programs' traffic. */
  bytes_in: count,
  bytes_out: count,
  /** Bits per second, over the last two seconds. */
  rate_in_bps: count,
  rate_out_bps: count,
});
export type UplinkObservation = z.infer<typeof uplinkSchema>;
