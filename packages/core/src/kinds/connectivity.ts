import * as LIMITS from "../base/limits.ts";
import { boolean, integer, listOf, object, optional, type Shaped } from "../encoding/shape.ts";
import { idOf, instant } from "../identity/fields.ts";
import { kindOf } from "./define.ts";

/**
 * A peer's report on which neighbours it reaches. Ephemeral: neither stored nor hashed, only the newest of an owner counts,
 * and only while its owner is a member.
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
