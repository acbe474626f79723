import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import type { MessageOf } from "../../gossip/message.ts";
import { pagesOf } from "../../gossip/pages.ts";
import type { OperatorKeyId } from "../../identity/id.ts";
import { checkRecordProof, checkRecordShape } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import { allDecisions } from "../../trust/decision.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import { introductionOf } from "./introduction.ts";

/**
 * Handles links on which one side does not know the other as a member. Each side shows the other the decisions that
 * it may have missed.
 */
export class Guests {
  readonly #state: NodeState;
  /** The items already shown on a link. Each is shown once. */
  readonly #shown = new PerLink(() => new Set<"standing" | "decisions">());

  constructor(state: NodeState) {
    this.#state = state;
  }

  /**
   * Sends a guest its standing. A former member also gets all decisions, so that it learns why its membership ended. A
   * stranger gets none.
   */
  linked({ id, peer }: Link): void {
    const { outbox, registry, authority, now } = this.#state;
    const standing = this.#state.standingOf(peer);
    const reported = standing === undefined || standing === "member" ? "unknown" : standing;
    outbox.send(id, { type: "guest", standing: reported });
    if (!authority.admitted().has(peer)) return;
    this.#send(id, allDecisions(registry));
    this.#state.updateBook(peer, { lastHandshakeAt: now.wall });
  }

  /** Answers a peer that does not count this peer as a member. Shows it the decisions that make this peer a member. */
  handleGuest(link: Link, { standing }: MessageOf<"guest">): void {
    const { registry, authority } = this.#state;
    // Any peer can send this message. Reveal nothing to a peer that never belonged to this cluster.
    if (this.#shown.of(link).has("standing") || !authority.admitted().has(link.peer)) return;
    this.#shown.of(link).add("standing");
    // Include the peer records: a revoked peer may be the only peer that knows the addresses of two members.
    const peers = this.#state.isMember(link.peer) ? registry.ofKind("peer") : [];
    this.#send(
      link.id,
      standing === "unknown" ? introductionOf(this.#state, [link.peer]) : [...allDecisions(registry), ...peers],
    );
  }

  /**
   * Sends all decisions to a stranger that shows an admission by an ended key, so that the stranger learns what ended
   * the key. This applies to a key of this cluster that had ended when it signed, and to a key that such a key tried to
   * rotate to. The stranger belonged to another partition of the cluster, or has an invite that was used or withdrawn.
   */
  handleRecords(link: Link, records: readonly unknown[]): void {
    const { authority, crypto, registry } = this.#state;
    if (this.#shown.of(link).has("decisions") || this.#state.standingOf(link.peer) !== undefined) return;
    const isKnown = (keyId: unknown) => authority.clients.key(keyId as OperatorKeyId) !== undefined;
    const isProven = (record: JsonObject) => {
      const shaped = checkRecordShape(record);
      return shaped.ok && checkRecordProof(crypto, shaped.value).ok;
    };
    const objects = records.filter(isJsonObject);
    const showsAdmission = objects.some((admission) => {
      if (admission.kind !== "admission" || admission.id !== link.peer) return false;
      if (isKnown(admission.owner)) return isProven(admission);
      const rotation = objects.find(({ kind, id }) => kind === "rotation" && id === admission.owner);
      return rotation !== undefined && isKnown(rotation.owner) && isProven(rotation) && isProven(admission);
    });
    if (!showsAdmission) return;
    this.#shown.of(link).add("decisions");
    this.#send(link.id, allDecisions(registry));
  }

  #send(link: string, entries: readonly RegistryEntry[]): void {
    for (const page of pagesOf(entries)) this.#state.outbox.sendRecords(link, page);
  }
}
