import type { Rejection } from "../base/rejection.ts";
import type { MessageOf } from "../gossip/message.ts";
import type { PeerId } from "../identity/id.ts";
import { DECISION_KINDS } from "../trust/decision.ts";
import { RelayedCalls } from "./connections/relayed-calls.ts";
import type { Input } from "./contract/input.ts";
import { Licensing } from "./membership/licensing.ts";
import { Vouching } from "./membership/vouching.ts";
import type { Apply } from "./replication/apply.ts";
import type { OwnRecords } from "./replication/own-records.ts";
import { Takeover } from "./replication/takeover.ts";
import type { Link } from "./state/link.ts";
import type { NodeState } from "./state/state.ts";

type ExtraInput = Extract<Input, { type: "open" | "move" | "call" | "answer" | "shown" }>;
type ExtraMessage = MessageOf<"license_wanted" | "license" | "voucher" | "voucher_wanted" | "call" | "answer">;

export interface ExtrasEvents {
  /** A call waits for a link to this member. */
  onLinkWanted(peer: PeerId): void;
  /** This peer has adopted a neighbour's license. */
  onLicense(): void;
}

/**
 * Holds the components that a cluster does not need if it only shares records, and passes inputs and messages to them.
 */
export class Extras {
  readonly licensing: Licensing;
  readonly vouching: Vouching;
  readonly calls: RelayedCalls;
  readonly takeover: Takeover;
  readonly #state: NodeState;
  readonly #apply: Apply;
  readonly #events: ExtrasEvents;

  constructor(state: NodeState, apply: Apply, own: OwnRecords, events: ExtrasEvents) {
    this.licensing = new Licensing(state);
    this.vouching = new Vouching(state);
    this.calls = new RelayedCalls(state);
    this.takeover = new Takeover(state, apply, own);
    this.#state = state;
    this.#apply = apply;
    this.#events = events;
  }

  perform(input: ExtraInput): Rejection | undefined {
    switch (input.type) {
      case "open":
        this.#state.openTo(input);
        this.#state.setFlags({ invited: [] });
        return undefined;
      case "move":
        return this.takeover.move(input.cluster, input.records, undefined, input.transfer);
      case "shown":
        for (const license of input.licenses) if (this.licensing.receive(license as never)) this.#events.onLicense();
        this.#apply.applyDecisions(input.records.filter((record) => DECISION_KINDS.has(record?.kind)));
        return undefined;
      case "call": {
        const outcome = this.calls.call(input.peer, input.call, input.body);
        if (outcome === "dial") this.#events.onLinkWanted(input.peer);
        return typeof outcome === "string" ? undefined : outcome;
      }
      case "answer":
        return this.calls.answer(input.peer, input.call, input.body);
    }
  }

  /** Handles a message from a member. */
  handleMessage(link: Link, message: ExtraMessage): void {
    switch (message.type) {
      case "license_wanted":
        this.licensing.answer(link, message.hash);
        break;
      case "license":
        if (this.licensing.receive(message.document)) this.#events.onLicense();
        break;
      case "voucher":
        this.vouching.receive(link, message.voucher);
        break;
      case "voucher_wanted":
        this.vouching.handleWanted(link);
        break;
      case "call":
        this.calls.handleCall(link, message);
        break;
      case "answer":
        this.calls.handleAnswer(link, message);
    }
  }
}
