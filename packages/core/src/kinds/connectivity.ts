import * as LIMITS from "../base/limits.ts";
import { boolean, integer, listOf, object, optional, type Shaped, text } from "../encoding/shape.ts";
import { idOf, instant } from "../identity/fields.ts";
import type { PeerId } from "../identity/id.ts";
import { kindOf } from "./define.ts";

/** A tag is the end of a peer's id, which is 40 bits of a hash. A list of tags has no separators. */
export const TAG_LENGTH = 8;

export function tagOf(peer: PeerId): string {
  return peer.slice(-TAG_LENGTH);
}

export function tagsIn(list: string): ReadonlySet<string> {
  const starts = Array.from({ length: list.length / TAG_LENGTH }, (_, index) => index * TAG_LENGTH);
  return new Set(starts.map((start) => list.slice(start, start + TAG_LENGTH)));
}

const tags = text(0, LIMITS.summaryPeers * TAG_LENGTH);

/**
 * A peer's report of which neighbours it can reach. The record is ephemeral: it is neither stored nor hashed. Only an
 * owner's newest report counts, and only while the owner is a member.
 */
export const connectivityShape = object({
  peers: listOf(
    object({
      peer_id: idOf("peer"),
      reachable: boolean,
      last_seen_at: optional(instant),
      /** Counts how often the peer answered while others suspected it (SWIM's incarnation number). */
      confirmed: optional(integer(0)),
      /** Tells leaves which members to dial. */
      is_hub: optional(boolean),
    }),
    LIMITS.connectivityPeers,
  ),
  /** Whether the owner has a neighbour that it has never met, and cannot dial. */
  is_leaf: optional(boolean),
  /** The owner has a link to every member that is in neither list. */
  summary: optional(object({ lost: tags, unlinked: tags })),
});
export type ConnectivityBody = Shaped<typeof connectivityShape>;

export const connectivityKind = kindOf({
  name: "connectivity",
  group: "others",
  retention: "ephemeral",
  isDeletable: false,
  limitPerOwner: 1,
  checkId: (id, owner) => (id === owner ? undefined : "not the owner's peer id"),
  shape: connectivityShape,
});
