/** Finds the lock-outs that an operator should know of. Pure. */
import type { Millis } from "@arctic/core";
import { type Fault, fault } from "@arctic/core/faults";
import { ageEndOf, isRefused, isRenewed, type Renewal } from "./leases.ts";
import type { Roster } from "./roster.ts";

/** A few leavers are normal. Many people are at least `least`, and either this share of all or `always`. */
const MANY = { least: 3, share: 0.25, always: 20 } as const;
const REPORTED_MS = 86_400_000;

/** @param ignored the people who are blocked, or whose leases another gateway renews */
export function lockOutFaults(
  { entryById, common }: Roster,
  renewals: ReadonlyMap<string, Renewal>,
  ignored: ReadonlySet<string>,
  now: Millis,
  maxAgeSeconds = Infinity,
): Fault[] {
  const people = [...entryById.values()].filter(({ id, devices }) => devices.length > 0 && !ignored.has(id));
  const leased = people.filter(({ until = common }) => until * 1000 > now);
  const withoutToken = leased.filter(({ id }) => renewals.get(id)?.refreshToken === undefined).length;
  const refused = people
    .flatMap(({ id }) => renewals.get(id) ?? [])
    .filter((renewal) => isRefused(renewal) && now - renewal.endsAt < REPORTED_MS).length;
  const noticeMs = Math.min(REPORTED_MS, (maxAgeSeconds * 1000) / 10);
  const aged = people.filter(
    ({ id }) => isRenewed(renewals.get(id)) && Math.abs(ageEndOf(renewals.get(id), maxAgeSeconds) - now) < noticeMs,
  ).length;
  const many = Math.max(MANY.least, Math.min(MANY.always, (leased.length + refused) * MANY.share));
  return [
    ...(aged >= many ? [fault("sign_in_lock_out", { cause: "many_aged", count: String(aged) })] : []),
    ...(refused >= many ? [fault("sign_in_lock_out", { cause: "many_refused", count: String(refused) })] : []),
    ...(withoutToken > 0 ? [fault("sign_in_lock_out", { cause: "no_tokens", count: String(withoutToken) })] : []),
  ];
}
