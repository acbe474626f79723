import type { PegasusService } from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import type { PeerLinks } from "../peers/peer-links.ts";

export interface FailoverOptions {
  linksOf(peerId: string): PeerLinks | undefined;
  /** Called when a service's exit goes down. */
  onDown(serviceId: string): void;
  /** Called after each grace period in which the exit has not recovered. */
  onStillDown(serviceId: string): void;
}

/** Tells the entry when to give up the flows of an exit that is down. */
export class Failover {
  readonly #options: FailoverOptions;
  /** A timer for each service whose exit is down, by service id. */
  readonly #downTimers = new Map<string, NodeJS.Timeout>();

  constructor(options: FailoverOptions) {
    this.#options = options;
  }

  apply(services: readonly PegasusService[]): void {
    const down = services.filter(({ isOut }) => isOut === true);
    const downIds = new Set(down.map(({ serviceId }) => serviceId));
    for (const [serviceId, timer] of this.#downTimers) {
      if (downIds.has(serviceId)) continue;
      clearInterval(timer);
      this.#downTimers.delete(serviceId);
    }
    for (const service of down) {
      const { serviceId } = service;
      if (this.#downTimers.has(serviceId)) continue;
      this.#options.onDown(serviceId);
      this.#downTimers.set(
        serviceId,
        setInterval(() => this.#checkAgain(service), TIMERS.exitDownGraceMs - TIMERS.exitPingMs).unref(),
      );
    }
  }

  stop(): void {
    for (const timer of this.#downTimers.values()) clearInterval(timer);
  }

  /**
   * Checks whether an exit is still down by pinging it. A recovered exit still counts as down for a few seconds, but it
   * keeps its flows.
   */
  #checkAgain({ serviceId, peerId }: PegasusService): void {
    const askedAt = performance.now();
    this.#options.linksOf(peerId)?.session?.mux.ping();
    setTimeout(() => {
      const session = this.#options.linksOf(peerId)?.session;
      const isBack =
        session !== undefined && session.receivedAt > askedAt && !session.lostServiceIds.includes(serviceId);
      if (!isBack && this.#downTimers.has(serviceId)) this.#options.onStillDown(serviceId);
    }, TIMERS.exitPingMs).unref();
  }
}
