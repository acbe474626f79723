/**
 * Receipts. A newcomer dates its own admission, so only a member can tell that it has joined while its invite was open. A
 * holder of the fleet's secret confirms that in a receipt. The member keeps it, and shows it to a fleet that has lost its memory.
 */

import { hasShape, listOf, object, text } from "../../encoding/shape.ts";
import type { OperatorKeyId } from "../../identity/id.ts";
import type { OperatorKey } from "../../identity/identity.ts";
import type { SignedRecord } from "../../registry/record.ts";
import { checkRecordProof, checkRecordShape, issueRecord, isTombstone, nextVersion } from "../../registry/record.ts";
import { admissionChain } from "../membership/introduction.ts";
import type { Link } from "../state/link.ts";
import { PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

const KIND = "receipt";

/** The signatures of the admission, and of the decisions that lead to its key. */
const receiptShape = object({ confirms: listOf(text(86, 86), 1024) });

export class Receipts {
  readonly #state: NodeState;
  readonly #key: OperatorKey | undefined;
  readonly #seen = new PerLink(() => new Set<string>());
  readonly #confirmedByLink = new WeakMap<Link, readonly string[]>();

  constructor(state: NodeState, key: OperatorKey | undefined) {
    this.#state = state;
    this.#key = key;
  }

  /** An ephemeral member gets no receipt, because no admin could see and remove it once its lease has lapsed. */
  give(link: Link): void {
    const { crypto, customerId, now, outbox } = this.#state;
    if (this.#key === undefined) return;
    const chain = admissionChain(this.#state, [link.peer]).map(({ record }) => record);
    if (!chain.some(({ kind, owner }) => kind === "admission" && owner !== this.#key?.keyId)) return;
    const head = { kind: KIND, id: link.peer, version: nextVersion(undefined, now.wall), customerId };
    const receipt = issueRecord(crypto, this.#key, head, {
      body: { confirms: chain.map(({ signature }) => signature) },
    });
    const message = { type: "push" as const, records: [], receipt };
    outbox.send(link.id, message);
  }

  /** Keeps a receipt for this peer, and notes a receipt for the other side. Only the first on each link counts. */
  receive(link: Link, value: unknown): void {
    const { authority, crypto, self } = this.#state;
    const shaped = checkRecordShape(value);
    if (!shaped.ok || shaped.value.kind !== KIND || isTombstone(shaped.value)) return;
    const receipt = shaped.value;
    const seen = this.#seen.of(link);
    if ((receipt.id !== self && receipt.id !== link.peer) || seen.has(receipt.id)) return;
    seen.add(receipt.id);
    const isOpen = authority.clients.key(receipt.owner as OperatorKeyId)?.opensUntil === Number.POSITIVE_INFINITY;
    if (!isOpen || authority.clients.deciderOf(receipt, "peers.write") === undefined) return;
    if (!hasShape(receiptShape, receipt.body) || !checkRecordProof(crypto, receipt).ok) return;
    if (receipt.id === self) this.#state.setFlags({ receipt });
    else this.#confirmedByLink.set(link, receipt.body.confirms);
  }

  confirms(link: Link, record: SignedRecord): boolean {
    return (
      this.#confirmedByLink.get(link)?.includes(record.signature) === true &&
      this.#state.authority.isHeld(record, true) === true
    );
  }
}
