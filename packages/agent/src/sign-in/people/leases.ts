/** Decides when a gateway renews a lease, and how it publishes the ends of leases (docs/internals/protocol.md section 8.4). Pure. */
import type { Millis } from "@arctic/core";

/** The provider's last answer about a person. */
export interface Renewal {
  /** Undefined if the lease has a fixed end. */
  readonly refreshToken: string | undefined;
  /** When the person last signed in at this gateway. */
  readonly signedInAt?: Millis | undefined;
  readonly renewedAt: Millis;
  readonly endsAt: Millis;
}

export interface LeaseHolder {
  readonly id: string;
  /** The published end, in seconds. Undefined if the common lease applies. */
  readonly until: number | undefined;
  /** Undefined if the gateway has lost or erased its tokens. */
  readonly renewal: Renewal | undefined;
}

export interface LeasePlan {
  /** The end of the common lease, in seconds. */
  readonly common: number;
  /** The ends of the leases that the common lease does not cover, by person. */
  readonly untilById: ReadonlyMap<string, number>;
}

/** With a round's delay and a request's timeout, a refusal by the provider takes effect within five minutes. */
const LONGEST_INTERVAL_MS = 270_000;
const STEPS_PER_LEASE = 8;
/** A person whose last renewal is older than this many intervals no longer holds the common lease back. */
const OVERDUE_INTERVALS = 1.5;

/** A refusal may be a mistake or a failure at the provider, so the gateway keeps the token and asks again for this long. */
export const RETRY_REFUSED_MS = 7 * 86_400_000;

/** The pause before a refused token is tried again is this share of the refusal's age, up to the limit. */
const REFUSED_PAUSE = { ageShare: 0.5, mostMs: 6 * 3_600_000 } as const;

/** Whether a refused token has rested long enough since the provider's last answer. */
export function mayRetryRefused({ endsAt }: Renewal, answeredAt: Millis, now: Millis): boolean {
  return now - answeredAt >= Math.min(REFUSED_PAUSE.mostMs, REFUSED_PAUSE.ageShare * (answeredAt - endsAt));
}

/** Whether the provider's last answer has ended the lease. */
export function isRefused({ renewedAt, endsAt }: Renewal): boolean {
  return endsAt <= renewedAt;
}

/** Whether the gateway expects to extend this lease. */
export function isRenewed(renewal: Renewal | undefined): renewal is Renewal & { refreshToken: string } {
  return renewal?.refreshToken !== undefined && !isRefused(renewal);
}

/** Returns when the sign-in reaches its maximum age. That is infinite if there is none. */
export function ageEndOf(renewal: Renewal | undefined, maxAgeSeconds = Infinity): Millis {
  return (renewal?.signedInAt ?? Infinity) + maxAgeSeconds * 1000;
}

export function renewalIntervalMs(leaseSeconds: number): number {
  return Math.min(LONGEST_INTERVAL_MS, (leaseSeconds * 1000) / 4);
}

/** Each person has a fixed moment in each interval, so renewals spread out again after an outage. */
export function isDue(id: string, { renewedAt }: Renewal, leaseSeconds: number, now: Millis): boolean {
  const offset = Number.parseInt(id.slice(0, 8), 16) / 2 ** 32;
  const intervalAt = (instant: Millis): number => Math.floor(instant / renewalIntervalMs(leaseSeconds) + offset);
  return intervalAt(now) !== intervalAt(renewedAt);
}

/**
 * Returns the ends to publish. The common lease advances in steps, and never beyond the end of a person who uses it.
 * @param held the published end of the common lease, in seconds
 */
export function planLeases(
  holders: readonly LeaseHolder[],
  held: number,
  leaseSeconds: number,
  now: Millis,
  maxAgeSeconds?: number,
): LeasePlan {
  const overdueAt = now - OVERDUE_INTERVALS * renewalIntervalMs(leaseSeconds);
  const endOf = ({ renewal, until = held }: LeaseHolder): number =>
    renewal === undefined
      ? until
      : Math.floor(
          Math.min(
            renewal.endsAt / 1000,
            renewal.renewedAt / 1000 + leaseSeconds,
            ageEndOf(renewal, maxAgeSeconds) / 1000,
          ),
        );
  // A sign-in near its maximum age would hold the common lease back.
  const isExtended = ({ renewal }: LeaseHolder): boolean =>
    isRenewed(renewal) && ageEndOf(renewal, maxAgeSeconds) > now + leaseSeconds * 1000;
  const isCurrent = (one: LeaseHolder): boolean => isExtended(one) && (one.renewal?.renewedAt ?? 0) >= overdueAt;
  const mayShare = (one: LeaseHolder): boolean => isCurrent(one) || (isExtended(one) && one.until === undefined);

  const current = holders.filter(isCurrent);
  // In an outage no lease is current. One last advance then gives people the rest of their leases, without rewriting each person.
  const leaders = current.length > 0 ? current : holders.filter(mayShare);
  const step = current.length > 0 ? leaseSeconds / STEPS_PER_LEASE : 0;
  const reachable = leaders.length > 0 ? Math.min(...leaders.map(endOf)) : held;
  const common = reachable < held || reachable >= held + step ? reachable : held;
  const apart = holders.filter((one) => !mayShare(one) || endOf(one) < common);
  return { common, untilById: new Map(apart.map((one) => [one.id, endOf(one)])) };
}
