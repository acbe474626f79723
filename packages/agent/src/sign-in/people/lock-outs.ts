/** Finds the lock-outs that an operator should know of. Pure. */
import type { Millis } from "@arctic/core";
import { type Fault, fault } from "@arctic/core/faults";
import { isRefused, type Renewal } from "./leases.ts";
import type { Roster } from "./roster.ts";

/** A few leavers are normal. Many people are at least `least`, and either this share of all or `always`. */
const MANY = { least: 3, share: 0.25, always: 20 } as const;
const REPORTED_MS = 86_400_000;

export function lockOutFaults(
  { entryById, common }: Roster,
  renewals: ReadonlyMap<string, Renewal>,
  blocked: ReadonlySet<string>,
  now: Millis,
): Fault[] {
  const people = [...entryById.values()].filter(({ id, devices }) => devices.length > 0 && !blocked.has(id));
  const leased = people.filter(({ until = common }) => until * 1000 > now);
  const withoutToken = leased.filter(({ id }) => renewals.get(id)?.refreshToken === undefined).length;
  const refused = people
    .flatMap(({ id }) => renewals.get(id) ?? [])
    .filter((renewal) => isRefused(renewal) && now - renewal.endsAt < REPORTED_MS).length;
  const areMany = refused >= Math.max(MANY.least, Math.min(MANY.always, (leased.length + refused) * MANY.share));
  return [
    ...(areMany ? [fault("sign_in_lock_out", { cause: "many_refused", count: String(refused) })] : []),
    ...(withoutToken > 0 ? [fault("sign_in_lock_out", { cause: "no_tokens", count: String(withoutToken) })] : []),
  ];
}
