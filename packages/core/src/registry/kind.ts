import * as LIMITS from "../base/limits.ts";
import type { JsonObject } from "../encoding/json.ts";
import type { OwnerId } from "../identity/id.ts";
import type { LiveRecord } from "./record.ts";

/** Which of the three registry hashes a kind counts into. */
export type DigestGroup = "peers" | "services" | "others";
/** `others` comes first, because it contains the decisions, on which the rest depends. */
export const DIGEST_GROUPS: readonly DigestGroup[] = ["others", "peers", "services"];

/** The definition of a kind. */
export interface KindDefinition {
  readonly name: string;
  /** Absent: peers own records of this kind. `operator`: operators do, and each record is a decision. */
  readonly writer?: "operator";
  readonly group: DigestGroup;
  /**
   * How long a record is kept. `window`: for 30 days after its last renewal, and while its owner belongs to the cluster.
   * `durable`: permanently. `durable_tombstone`: as `window`, but its tombstone is durable.
   * `ephemeral`: neither stored nor hashed.
   */
  readonly retention: "window" | "durable" | "durable_tombstone" | "ephemeral";
  readonly isDeletable: boolean;
  readonly limitPerOwner: number;
  /** The most signed bytes of a record: at most 512 KiB, and 8 KiB without it. Peers that do not know the kind keep 8 KiB. */
  readonly recordBytes?: number;
  /** The reason why an owner may not write a record of this kind under the id, or `undefined`. */
  checkId(id: string, owner: OwnerId): string | undefined;
  /** The reason why the body does not have the kind's shape, or `undefined`. */
  checkBody(body: JsonObject, owner: OwnerId): string | undefined;
  /**
   * Decides between two live records of one owner and id before their versions do: positive keeps `a`, negative `b`. It has to be the same
   * total order on all peers, for any bodies. With it, a restored disk cannot replace what it has forgotten by something lower.
   */
  compare?(a: LiveRecord, b: LiveRecord): number;
}

/** What a peer applies to records of kinds that it does not know. */
export type UnknownKinds = Required<Pick<KindDefinition, "limitPerOwner" | "recordBytes">> &
  Pick<KindDefinition, "compare">;

/** The default limits for records of kinds that a peer does not know. */
export const UNKNOWN_KINDS: UnknownKinds = {
  limitPerOwner: LIMITS.unknownKindPerOwner,
  recordBytes: LIMITS.recordBytes,
};

export type KindTable = ReadonlyMap<string, KindDefinition>;
