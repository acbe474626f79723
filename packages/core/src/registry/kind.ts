import * as LIMITS from "../base/limits.ts";
import type { JsonObject } from "../encoding/json.ts";
import type { OwnerId } from "../identity/id.ts";
import type { LiveRecord } from "./record.ts";

/** Which of the three registry hashes a kind contributes to. */
export type DigestGroup = "peers" | "services" | "others";
/** `others` comes first, because it contains the decisions, on which the rest depends. */
export const DIGEST_GROUPS: readonly DigestGroup[] = ["others", "peers", "services"];

/** The definition of a kind. */
export interface KindDefinition {
  readonly name: string;
  /**
   * If absent, peers own the records of this kind. If `operator`, operators own them, and each record is a decision.
   */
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
  /**
   * The maximum size of a record's signed bytes: at most 512 KiB, and 8 KiB by default. Peers that do not know the kind
   * keep records of up to 8 KiB.
   */
  readonly recordBytes?: number;
  /** The reason why an owner may not write a record of this kind under the id, or `undefined`. */
  checkId(id: string, owner: OwnerId): string | undefined;
  /** The reason why the body does not have the kind's shape, or `undefined`. */
  checkBody(body: JsonObject, owner: OwnerId): string | undefined;
  /**
   * Orders two live records with the same owner and id, and takes precedence over their versions: positive keeps `a`,
   * negative keeps `b`. It must be the same total order on all peers, for any bodies. With this order, a peer with a
   * restored disk cannot overwrite a record that it has forgotten with a record that ranks lower.
   */
  compare?(a: LiveRecord, b: LiveRecord): number;
}

/** The rules that a peer applies to records of kinds that it does not know. */
export type UnknownKinds = Required<Pick<KindDefinition, "limitPerOwner" | "recordBytes">> &
  Pick<KindDefinition, "compare">;

/** The default limits for records of kinds that a peer does not know. */
export const UNKNOWN_KINDS: UnknownKinds = {
  limitPerOwner: LIMITS.unknownKindPerOwner,
  recordBytes: LIMITS.recordBytes,
};

export type KindTable = ReadonlyMap<string, KindDefinition>;
