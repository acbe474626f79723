import { EVIDENCE_MS } from "../../base/timing/nftables.ts";
import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import type { Endpoint } from "../frames/frame.ts";

/**
 * Decides for how long the kernel may accept clients before the exit has connected. That needs fresh evidence: the
 * server has accepted a connection within the last second, nothing has failed since, and the link to the exit is up.
 *
 * The kernel keeps the evidence and lets it expire. The first evidence is created when a client's SYN is reinjected.
 */

export interface FreshEvidenceOptions {
  readonly clock: Clock;
  isLinked(peerId: string): boolean;
  /** Renews the evidence for one second, for the connections to this server that have this mark. */
  renew(server: Endpoint, mark: number): void;
  /** For one second, makes all connections to this server wait until the exit has connected. */
  revoke(server: Endpoint): void;
}

/** The service that leads to a server. */
export interface ServerPath {
  readonly serviceId: string;
  readonly peerId: string;
}

interface Evidence {
  readonly server: Endpoint;
  readonly peerId: string;
  readonly mark: number;
  renewedAt: number;
}

export class FreshEvidence {
  readonly #options: FreshEvidenceOptions;
  readonly #evidenceByKey = new Map<string, Evidence>();
  #isScheduled = false;

  constructor(options: FreshEvidenceOptions) {
    this.#options = options;
  }

  /** Notes that the exit has connected for a client that waited. `mark` is the mark of the client's SYN. */
  connectedFirst(path: ServerPath, server: Endpoint, mark: number): void {
    const renewedAt = this.#options.clock.nowMs();
    this.#evidenceByKey.set(keyOf(path, server), { server, peerId: path.peerId, mark, renewedAt });
    this.#schedule();
  }

  /**
   * Notes that the exit has connected for a client that was accepted early. This renews the evidence, so that a busy
   * server's clients never wait.
   */
  connectedLater(path: ServerPath, server: Endpoint): void {
    const evidence = this.#evidenceByKey.get(keyOf(path, server));
    const now = this.#options.clock.nowMs();
    if (evidence === undefined || now - evidence.renewedAt < TIMERS.evidenceRenewMs) return;
    evidence.renewedAt = now;
    this.#options.renew(server, evidence.mark);
  }

  /** Notes that the exit could not connect. Another worker may hold the evidence for a client that was accepted early. */
  failed(path: ServerPath, server: Endpoint, wasAcceptedEarly: boolean): void {
    if (this.#evidenceByKey.delete(keyOf(path, server)) || wasAcceptedEarly) this.#options.revoke(server);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.clock.after(TIMERS.evidenceRenewMs, () => this.#review());
  }

  /**
   * Revokes evidence whose link is down, and removes old evidence. Expired evidence is kept a little longer, because a
   * distant exit's answer may still renew it.
   */
  #review(): void {
    const now = this.#options.clock.nowMs();
    for (const [key, { server, peerId, renewedAt }] of this.#evidenceByKey) {
      if (now - renewedAt > 2 * EVIDENCE_MS) this.#evidenceByKey.delete(key);
      else if (!this.#options.isLinked(peerId)) {
        this.#evidenceByKey.delete(key);
        this.#options.revoke(server);
      }
    }
    this.#isScheduled = false;
    if (this.#evidenceByKey.size > 0) this.#schedule();
  }
}

const keyOf = ({ serviceId }: ServerPath, { address, port }: Endpoint): string =>
  `${serviceId} ${address.family} ${address.value} ${port}`;
