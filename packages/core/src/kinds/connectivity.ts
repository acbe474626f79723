import * as LIMITS from "../base/limits.ts";
import { boolean, integer, listOf, object, optional, type Shaped } from "../encoding/shape.ts";
import { idOf, instant } from "../identity/fields.ts";
import { kindOf } from "./define.ts";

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
    }),
    LIMITS.connectivityPeers,
  ),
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
