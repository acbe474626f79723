import { crypto, hashed, identityOf, recordOf } from "@arctic/testkit/core/fixtures.ts";
import type { JsonObject } from "../../../../packages/core/src/encoding/json.ts";
import { kindTable } from "../../../../packages/core/src/kinds/kinds.ts";
import { checkQuota } from "../../../../packages/core/src/node/replication/quota.ts";
import type { KindDefinition } from "../../../../packages/core/src/registry/kind.ts";
import { UNKNOWN_KINDS } from "../../../../packages/core/src/registry/kind.ts";
import type { SignedRecord } from "../../../../packages/core/src/registry/record.ts";
import { Registry } from "../../../../packages/core/src/registry/registry.ts";

const alice = identityOf("alice");
const LIMIT = 2;

type Head = readonly [version: number, id: string];

/** The records that remain if an owner exceeds its quota for a kind. */
export function quotaVectors() {
  return {
    description:
      "A kind with room for `limit` live records an owner (four times as many tombstones). `held` and `incoming` are [version, id] of records of one state whose keys all differ. `outcome`: free, full (record_quota), or evict with the id of the evicted record.",
    limit: LIMIT,
    cases: [
      quota("there is room", "window", false, [[5, "a"]], [6, "b"]),
      quota(
        "a lower id evicts the highest",
        "window",
        false,
        [
          [5, "b"],
          [6, "d"],
        ],
        [9, "c"],
      ),
      quota(
        "a higher id is refused, even with a lower version",
        "window",
        false,
        [
          [5, "b"],
          [6, "c"],
        ],
        [1, "d"],
      ),
      quota(
        "ids compare as text",
        "window",
        false,
        [
          [5, "10"],
          [6, "9"],
        ],
        [7, "2"],
      ),
      quota(
        "durable: a lower version evicts the highest",
        "durable",
        false,
        [
          [5, "a"],
          [7, "b"],
        ],
        [6, "z"],
      ),
      quota(
        "durable: a higher version is refused, even with a lower id",
        "durable",
        false,
        [
          [5, "x"],
          [7, "y"],
        ],
        [8, "a"],
      ),
      quota(
        "durable: equal versions go by id",
        "durable",
        false,
        [
          [5, "a"],
          [7, "c"],
        ],
        [7, "b"],
      ),
      quota(
        "durable: equal versions, a higher id",
        "durable",
        false,
        [
          [5, "a"],
          [7, "c"],
        ],
        [7, "d"],
      ),
      quota("tombstones have four times the room", "window", true, heads(7), [9, "z"]),
      quota("tombstones beyond that limit", "window", true, heads(8), [9, "z"]),
      quota("a lower tombstone evicts the highest", "window", true, heads(8), [9, "a"]),
    ],
  };
}

function heads(count: number): Head[] {
  return Array.from({ length: count }, (_, index) => [index + 1, `t${index}`]);
}

function quota(name: string, retention: "window" | "durable", isDead: boolean, held: readonly Head[], incoming: Head) {
  const kind: KindDefinition = {
    name: retention === "durable" ? "app.note!" : "app.note",
    group: "others",
    retention,
    isDeletable: true,
    limitPerOwner: LIMIT,
    checkId: () => undefined,
    checkBody: () => undefined,
  };
  const record = ([version, id]: Head): SignedRecord =>
    recordOf(alice, kind.name, id, isDead ? { deleted: true } : { body: {} as JsonObject }, { version });
  const registry = new Registry(crypto, kindTable([kind]));
  for (const head of held) registry.put(record(head), hashed(record(head)).hash);
  const quota = checkQuota({ registry, unknownKinds: UNKNOWN_KINDS }, record(incoming), kind);
  return {
    name,
    durable: retention === "durable",
    tombstones: isDead,
    held,
    incoming,
    outcome: quota.type,
    evicted: quota.type === "evict" ? quota.entry.record.id : null,
  };
}
