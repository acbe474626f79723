import type { PeerId, Rejection } from "@arctic/core";
import type { Clock } from "../base/host/clock.ts";

/** How a call to another peer ended. */
export type CallOutcome =
  { readonly type: "answered"; readonly body: string } | { readonly type: "failed"; readonly wasSent: boolean };

export type JoinOutcome =
  | { readonly type: "joined"; readonly peer: PeerId }
  | { readonly type: "failed"; readonly rejection: Rejection | undefined; readonly found?: FoundPeer | undefined };

/** A peer that answered at an address and is not a member yet. The key is base64url. */
export interface FoundPeer {
  readonly peer: PeerId;
  readonly publicKey: string;
}

/** Promises that wait for a notice, by key. Each resolves with an outcome, or on timeout. */
export class Pending<T> {
  readonly #clock: Clock;
  readonly #settleByKey = new Map<string, Set<(outcome: T) => void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with the outcome for the key, or with `late` after `limitMs`. */
  wait(key: string, limitMs: number, late: T): Promise<T> {
    return new Promise((resolve) => {
      const settles = this.#settleByKey.get(key) ?? new Set();
      this.#settleByKey.set(key, settles);
      const settle = (outcome: T) => {
        cancel();
        settles.delete(settle);
        if (settles.size === 0) this.#settleByKey.delete(key);
        resolve(outcome);
      };
      const cancel = this.#clock.after(limitMs, () => settle(late));
      settles.add(settle);
    });
  }

  settle(key: string, outcome: T): void {
    for (const settle of [...(this.#settleByKey.get(key) ?? [])]) settle(outcome);
  }
}
