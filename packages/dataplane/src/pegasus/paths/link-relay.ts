import type { Flow, FlowHandler } from "../flows/flow.ts";
import * as TIMERS from "../flows/timers.ts";
import type { RelayRequest, ResetCode } from "../frames/frame.ts";

/**
 * Connects two peers that cannot reach each other. One peer waits here with a flow, the other peer requests it with
 * another flow, and this host copies the bytes between the two flows. The bytes are a TLS connection whose keys only
 * the two peers have.
 */

export interface LinkRelayOptions {
  /** Whether a member of the cluster has this certificate, and this host's owner lets it relay. */
  mayUse(fingerprint: string): boolean;
  refuse(reason: string): void;
}

/** One half of a relayed connection. */
interface RelayHalf {
  readonly flow: Flow;
  /** The peer that opened the flow. */
  readonly owner: string;
  /** The peer that the owner wants to reach. Undefined if the owner waits for any peer. */
  readonly target: string | undefined;
  /** The other half of the connection. */
  partner: RelayHalf | undefined;
  /** Whether the owner has sent everything. */
  hasEnded: boolean;
  /** The owner's bytes that have met a full queue at the partner. The owner gets no credit for them yet. */
  heldBackBytes: number;
}

/** A peer needs one waiting flow for each of its workers. */
const MAX_LISTENING = 64;

export class LinkRelay {
  readonly #options: LinkRelayOptions;
  readonly #flows = new Set<RelayHalf>();
  #isRetired = false;

  constructor(options: LinkRelayOptions) {
    this.#options = options;
  }

  /** Handles a flow that a peer has opened. `owner` is the fingerprint of the peer's authenticated certificate. */
  open(flow: Flow, request: RelayRequest, owner: string): void {
    const { mayUse, refuse } = this.#options;
    if (this.#isRetired) {
      flow.reset("stopping");
      return;
    }
    const target = request.type === "relay_connect" ? request.fingerprint : undefined;
    const refusal = !mayUse(owner)
      ? "this host does not relay for other peers"
      : target !== undefined && !mayUse(target)
        ? "a peer asked this relay for a host that is not a member"
        : undefined;
    if (refusal !== undefined || this.#countOf(owner) >= MAX_LISTENING) {
      if (refusal !== undefined) refuse(refusal);
      flow.reset("not_admitted");
      return;
    }
    const fresh: RelayHalf = { flow, owner, target, partner: undefined, hasEnded: false, heldBackBytes: 0 };
    this.#flows.add(fresh);
    flow.attach(this.#handlerOf(fresh));
    const match = [...this.#flows].find((other) => isMatch(fresh, other));
    if (match !== undefined) this.#connect(fresh, match);
    else if (target !== undefined) setTimeout(() => this.#giveUp(fresh), TIMERS.relayTargetWaitMs).unref();
  }

  /**
   * Resets the waiting flows, so that their peers move to the next data plane of this host. Connected flows continue.
   */
  retire(): void {
    this.#isRetired = true;
    for (const leg of [...this.#flows]) if (leg.partner === undefined) this.#end(leg, "stopping");
  }

  /** Ends the flows of a peer that has no link any more, so that the other ends look for another path. */
  lost(fingerprint: string): void {
    for (const leg of [...this.#flows]) if (leg.owner === fingerprint) this.#end(leg, "connect_unreachable");
  }

  /** Ends the flows of peers that may no longer use this relay. */
  dropRemovedPeers(): void {
    for (const leg of [...this.#flows]) if (!this.#options.mayUse(leg.owner)) this.#end(leg, "not_admitted");
  }

  #connect(a: RelayHalf, b: RelayHalf): void {
    a.partner = b;
    b.partner = a;
    a.flow.accept();
    b.flow.accept();
  }

  #handlerOf(leg: RelayHalf): FlowHandler {
    return {
      accepted: () => {},
      data: (bytes, giveBack) => {
        const { partner } = leg;
        if (partner === undefined) {
          this.#end(leg, "not_admitted");
          return;
        }
        leg.heldBackBytes += bytes.length;
        if (partner.flow.write(bytes, giveBack)) grantCredit(leg);
      },
      ended: () => {
        const { partner } = leg;
        leg.hasEnded = true;
        if (partner === undefined) this.#end(leg, "cancelled");
        else partner.flow.end();
        if (partner?.hasEnded !== true) return;
        this.#flows.delete(leg);
        this.#flows.delete(partner);
      },
      reset: (code) => this.#end(leg, code === "link_lost" ? "connect_unreachable" : code),
      writable: () => {
        if (leg.partner !== undefined) grantCredit(leg.partner);
      },
    };
  }

  #giveUp(leg: RelayHalf): void {
    if (leg.partner === undefined) this.#end(leg, "connect_unreachable");
  }

  #end(leg: RelayHalf, code: ResetCode): void {
    if (!this.#flows.delete(leg)) return;
    leg.flow.reset(code);
    if (leg.partner !== undefined) this.#end(leg.partner, code);
  }

  #countOf(owner: string): number {
    let count = 0;
    for (const leg of this.#flows) if (leg.owner === owner && leg.partner === undefined) count += 1;
    return count;
  }
}

function grantCredit(leg: RelayHalf): void {
  const bytes = leg.heldBackBytes;
  leg.heldBackBytes = 0;
  leg.flow.consume(bytes);
}

function isMatch(a: RelayHalf, b: RelayHalf): boolean {
  if (a.partner !== undefined || b.partner !== undefined || a.owner === b.owner) return false;
  return a.target === undefined ? b.target === a.owner : b.target === undefined && b.owner === a.target;
}
