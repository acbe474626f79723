/** Ends the matches of rules that expire. It needs no agent. */
import { MATCH_EXPIRY_TIMING } from "../../base/timing/reconcile.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";

/** Whether one of the plan's matches has expired. */
export function hasExpired(plan: NetworkPlan): boolean {
  return firstEndOf(plan) <= Date.now();
}

/** Returns the plan without its expired matches. */
export function withoutExpired(plan: NetworkPlan): NetworkPlan {
  const { access } = plan;
  if (access === undefined || !hasExpired(plan)) return plan;
  return { ...plan, access: { ...access, matches: access.matches.filter((match) => endOf(match) > Date.now()) } };
}

/** Reports when the first match of a plan expires. It does not keep the process alive. */
export class ExpiryTimer {
  readonly #onDue: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(onDue: () => void) {
    this.#onDue = onDue;
  }

  /** Watches this plan instead of the previous plan. */
  follow(plan: NetworkPlan): void {
    clearTimeout(this.#timer);
    const leftMs = firstEndOf(plan) - Date.now();
    if (leftMs === Infinity) return;
    const check = (): void => (hasExpired(plan) ? this.#onDue() : this.follow(plan));
    this.#timer = setTimeout(check, Math.max(0, Math.min(leftMs, MATCH_EXPIRY_TIMING.maxDelayMs))).unref();
  }
}

function firstEndOf({ access }: NetworkPlan): number {
  return (access?.matches ?? []).reduce((first, match) => Math.min(first, endOf(match)), Infinity);
}

function endOf({ expires_at }: { readonly expires_at?: string | undefined }): number {
  return expires_at === undefined ? Infinity : Date.parse(expires_at);
}
