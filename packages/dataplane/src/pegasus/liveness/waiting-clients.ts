import type { Clock } from "../flows/clock.ts";
import type { Session } from "../flows/session.ts";
import * as TIMERS from "../flows/timers.ts";

/**
 * Doubts the path to a peer if a new client waits for it in vain. The links of a resting path may have died minutes ago,
 * and a peer behind NAT must be told to dial again.
 */

export type AwaitedSession = Pick<Session, "receivedAt" | "roundTripMs"> & {
  readonly mux: Pick<Session["mux"], "ping">;
};

export class WaitingClients {
  readonly #clock: Clock;
  readonly #onDoubt: (peerId: string) => void;
  /** The peers whose answer is being awaited. Further clients add nothing to that. */
  readonly #awaited = new Set<string>();

  constructor(clock: Clock, onDoubt: (peerId: string) => void) {
    this.#clock = clock;
    this.#onDoubt = onDoubt;
  }

  /** @param session the session on which the client's flow opens. Undefined if the session has no link. */
  note(peerId: string, session: AwaitedSession | undefined): void {
    if (this.#awaited.has(peerId)) return;
    this.#awaited.add(peerId);
    if (session === undefined) this.#onDoubt(peerId);
    const askedAt = this.#clock.nowMs();
    const patienceMs = TIMERS.clientPatienceMs + 3 * (session?.roundTripMs ?? 0);
    this.#clock.after(patienceMs, () => {
      if (session === undefined || session.receivedAt >= askedAt) {
        this.#awaited.delete(peerId);
        return;
      }
      // The exit also stays silent while the server does not answer. A PING tells the two causes apart.
      session.mux.ping();
      this.#clock.after(patienceMs, () => {
        this.#awaited.delete(peerId);
        if (session.receivedAt < askedAt) this.#onDoubt(peerId);
      });
    });
  }
}
