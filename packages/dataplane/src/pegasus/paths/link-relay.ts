import type { Flow, FlowHandler } from "../flows/flow.ts";
import type { RelayRequest, ResetCode } from "../flows/frame.ts";

/**
 * Connects two peers that cannot reach each other. One waits here with a flow, the other asks for it with another flow,
 * and this host passes the bytes between the two. They are a TLS connection whose keys only the two ends have.
 */

export interface LinkRelayOptions {
  /** Whether a member of the cluster has this certificate, and this host's owner lets it relay. */
  mayUse(fingerprint: string): boolean;
  refuse(reason: string): void;
}

interface RelayedFlow {
  readonly flow: Flow;
  /** The peer that opened the flow. */
  readonly owner: string;
  /** The peer that it wants to reach. Undefined if it waits for any. */
  readonly target: string | undefined;
  /** The flow that it is connected to. */
  partner: RelayedFlow | undefined;
  /** Whether its owner has sent everything. */
  hasEnded: boolean;
}

/** A peer needs one waiting flow for each of its workers. */
const LISTENING_MOST = 64;
/** The other peer may still be dialling this host. */
const CONNECT_MS = 4000;

export class LinkRelay {
  readonly #options: LinkRelayOptions;
  readonly #flows = new Set<RelayedFlow>();
  #isRetired = false;

  constructor(options: LinkRelayOptions) {
    this.#options = options;
  }

  /** Takes a flow that a peer has opened. `owner` is the fingerprint that the peer has proven. */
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
    if (refusal !== undefined || this.#countOf(owner) >= LISTENING_MOST) {
      if (refusal !== undefined) refuse(refusal);
      flow.reset("not_admitted");
      return;
    }
    const fresh: RelayedFlow = { flow, owner, target, partner: undefined, hasEnded: false };
    this.#flows.add(fresh);
    flow.attach(this.#handlerOf(fresh));
    const match = [...this.#flows].find((other) => isMatch(fresh, other));
    if (match !== undefined) this.#connect(fresh, match);
    else if (target !== undefined) setTimeout(() => this.#giveUp(fresh), CONNECT_MS).unref();
  }

  /** Sends the waiting peers to the next data plane of this host. Connected ones go on. */
  retire(): void {
    this.#isRetired = true;
    for (const one of [...this.#flows]) if (one.partner === undefined) this.#end(one, "stopping");
  }

  /** Ends the flows of a peer that has no link any more, so that the other ends look for another way. */
  lost(fingerprint: string): void {
    for (const one of [...this.#flows]) if (one.owner === fingerprint) this.#end(one, "connect_unreachable");
  }

  /** Ends the flows of peers that may no longer use this relay. */
  review(): void {
    for (const one of [...this.#flows]) if (!this.#options.mayUse(one.owner)) this.#end(one, "not_admitted");
  }

  #connect(a: RelayedFlow, b: RelayedFlow): void {
    a.partner = b;
    b.partner = a;
    a.flow.accept();
    b.flow.accept();
  }

  #handlerOf(one: RelayedFlow): FlowHandler {
    return {
      accepted: () => {},
      data: (bytes) => {
        const { partner } = one;
        // The sender gets credit for more only when these bytes have left.
        if (partner !== undefined) partner.flow.write(bytes, () => one.flow.consume(bytes.length));
        else this.#end(one, "not_admitted");
      },
      ended: () => {
        const { partner } = one;
        one.hasEnded = true;
        if (partner === undefined) this.#end(one, "cancelled");
        else partner.flow.end();
        if (partner?.hasEnded !== true) return;
        this.#flows.delete(one);
        this.#flows.delete(partner);
      },
      reset: (code) => this.#end(one, code === "link_lost" ? "connect_unreachable" : code),
      writable: () => {},
    };
  }

  #giveUp(one: RelayedFlow): void {
    if (one.partner === undefined) this.#end(one, "connect_unreachable");
  }

  #end(one: RelayedFlow, code: ResetCode): void {
    if (!this.#flows.delete(one)) return;
    one.flow.reset(code);
    if (one.partner !== undefined) this.#end(one.partner, code);
  }

  #countOf(owner: string): number {
    let count = 0;
    for (const one of this.#flows) if (one.owner === owner && one.partner === undefined) count += 1;
    return count;
  }
}

function isMatch(a: RelayedFlow, b: RelayedFlow): boolean {
  if (a.partner !== undefined || b.partner !== undefined || a.owner === b.owner) return false;
  return a.target === undefined ? b.target === a.owner : b.target === undefined && b.owner === a.target;
}
