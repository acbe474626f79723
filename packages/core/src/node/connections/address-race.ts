/** Dials the addresses of one peer with a short stagger, as in Happy Eyeballs (RFC 8305). */

import * as LIMITS from "../../base/limits.ts";
import type { Rejection } from "../../base/rejection.ts";
import type { Millis } from "../../base/time.ts";
import type { Address } from "../contract/input.ts";
import type { Dial } from "../state/dial.ts";
import type { NodeState } from "../state/state.ts";

interface RaceOptions {
  /** The name of the race's timer. Cancelling that timer abandons the race. */
  readonly timer: string;
  /** Returns the addresses, the most promising first. The list may grow during the race. */
  addresses(): readonly Address[];
  dial(address: Address): Dial;
  /** The first address has failed. The other addresses may still work. */
  onFirstFailed(): void;
  onFailed(address: Address, rejection: Rejection): void;
}

/**
 * A race fails if the peer refuses a dial, or if the first address has failed and the others have had a few seconds.
 * Silent addresses therefore do not delay the next attempt at the first address. A dial may outlive its race.
 */
export class AddressRace {
  readonly #state: NodeState;
  readonly #options: RaceOptions;
  readonly #dialByAddress = new Map<Address, Dial>();
  readonly #pending = new Set<Dial>();
  #lastDialAt: Millis = 0;
  #firstFailure: readonly [Address, Rejection] | undefined;
  /** The dial on which the peer has proven its identity. */
  #winner: Dial | undefined;

  constructor(state: NodeState, options: RaceOptions) {
    this.#state = state;
    this.#options = options;
  }

  /** Dials the next address, or ends the race if it has failed. */
  advance(): void {
    if (this.#winner !== undefined) return;
    const { timers, now } = this.#state;
    const { timer, addresses, dial, onFailed } = this.#options;
    const [address, following] = addresses().filter((one) => !this.#dialByAddress.has(one));
    timers.cancel(timer);
    if (address !== undefined) {
      const started = dial(address);
      this.#dialByAddress.set(address, started);
      this.#pending.add(started);
      this.#lastDialAt = now.monotonic;
    }
    const graceMs = this.#pending.size === 0 ? 0 : this.#lastDialAt + LIMITS.dialGraceMs - now.monotonic;
    if (following !== undefined) timers.set(timer, LIMITS.nextAddressMs, () => this.advance());
    else if (this.#firstFailure === undefined) return;
    else if (graceMs > 0) timers.set(timer, graceMs, () => this.advance());
    else onFailed(...this.#firstFailure);
  }

  /** Stops dialling further addresses, because the peer has answered this dial. */
  won(dial: Dial): void {
    this.#winner = dial;
  }

  /** Handles a failed dial of the peer. The dial may belong to an earlier race. */
  failed(dial: Dial, rejection: Rejection): void {
    if (dial === this.#winner) {
      this.#options.onFailed(dial.address, rejection);
      return;
    }
    if (!this.#pending.delete(dial) || this.#winner !== undefined) return;
    const [first] = this.#dialByAddress.values();
    if (dial === first) {
      this.#firstFailure = [dial.address, rejection];
      this.#options.onFirstFailed();
    }
    this.advance();
  }
}
