import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { Collection } from "../collections/collection.ts";
import type { Item } from "../collections/item-copy.ts";
import type { HostMethods, HostOptions } from "../device/contract.ts";
import type { FleetMethods, FleetOptions } from "../fleet/contract.ts";
import type { Kind } from "./kind.ts";

/** A node's kinds, keyed by the name of the property that the node gets for each kind. */
export type Kinds = Readonly<Record<string, Kind>>;

/** The schemas of a node's shared values, keyed by the name of the property that the node gets for each. */
export type SharedSchemas = Readonly<Record<string, StandardSchemaV1>>;
export type NoSchemas = Record<never, StandardSchemaV1>;

/** The options of `openNode`. */
export interface NodeOptions<K extends Kinds, Listen = never, S extends SharedSchemas = NoSchemas>
  extends HostOptions<Listen>,
    FleetOptions {
  /** The kinds that this node reads and writes. It also stores and relays the records of other kinds. */
  readonly kinds?: K | undefined;
  /** Values that outlive their writer. Every admin can change them, and the latest change wins. */
  readonly shared?: S | undefined;
}

/** One node's value under an id. It is frozen. */
export interface Entry<Value> {
  readonly id: string;
  readonly value: Value;
  /** The id of the node that wrote the record. Only that node can change or delete it. */
  readonly owner: string;
}

/** A step of `batch`. */
export type Operation<Input> =
  | { readonly type: "put"; readonly id: string; readonly value: Input }
  | { readonly type: "delete"; readonly id: string };

/** A change of one entry of `list`. It is frozen. `previous` is `undefined` for a new entry. */
export type Change<Value> =
  | (Entry<Value> & { readonly type: "put"; readonly previous: Value | undefined })
  | { readonly type: "delete"; readonly id: string; readonly owner: string; readonly previous: Value };

/** The records of one kind, from all nodes. The methods do not use `this`, so they can be passed as callbacks. */
export interface Records<Input, Output> {
  /**
   * Adds or replaces this node's record with this id. Resolves once the record is saved locally. After a restart,
   * writes wait up to ten seconds until the node has compared its records with another node's. Rejects with HostError.
   * @example
   * ```ts
   * await node.services.put("web", { host: "10.0.0.5", port: 443 });
   * ```
   */
  readonly put: (id: string, value: Input) => Promise<void>;
  /** Deletes this node's record with this id, if there is one. The id can be used again. */
  readonly delete: (id: string) => Promise<void>;
  /**
   * Performs many puts and deletions in order, and resolves once all are saved locally. If the schema refuses a value,
   * nothing is written. A batch is not atomic: readers may see a part of it, and after any other error the earlier
   * operations stay in effect. Rejects with HostError.
   * @example
   * ```ts
   * await node.services.batch([{ type: "put", id: "web", value: web }, { type: "delete", id: "old" }]);
   * ```
   */
  readonly batch: (operations: Iterable<Operation<Input>>) => Promise<void>;
  /** The value of a node's record. Without `owner`, the value of this node's record. */
  readonly get: (id: string, owner?: string) => Output | undefined;
  /**
   * All nodes' records that match the schema, sorted by id and owner. Returns the same frozen list until something
   * changes.
   */
  readonly list: () => readonly Entry<Output>[];
  /**
   * Calls the listener with the list, immediately and after each change. If the list has more than 1,000 entries, the
   * changes of a burst share one call, which comes before their writes resolve.
   * Returns a function that unsubscribes.
   * @example
   * ```ts
   * const stop = node.services.subscribe((services) => console.table(services));
   * ```
   */
  readonly subscribe: (listener: (entries: readonly Entry<Output>[]) => void) => () => void;
  /**
   * Calls the listener for each later change of an entry, from this node or another. If another node replaces a value
   * quickly, this node may skip the values in between. Returns a function that unsubscribes.
   * @example
   * ```ts
   * node.services.onChange((change) => (change.type === "put" ? cache.set(change.id, change.value) : cache.delete(change.id)));
   * ```
   */
  readonly onChange: (listener: (change: Change<Output>) => void) => () => void;
}

/** A change of one shared value. It is frozen. `previous` is `undefined` for a new value. */
export type SharedChange<Value> =
  | { readonly type: "put"; readonly id: string; readonly value: Value; readonly previous: Value | undefined }
  | { readonly type: "delete"; readonly id: string; readonly previous: Value };

/**
 * Values that belong to the cluster. The methods work as those of `Records` do, but an id has one value for all nodes, and
 * the latest write wins. `delete` is a write, even if this node has not seen the value.
 */
export interface SharedValues<Input, Output>
  extends Omit<Collection<Input, Output>, "subscribe">,
    Pick<Records<Input, Output>, "batch"> {
  /**
   * Calls the listener with the list, immediately and after each change. Returns a function that unsubscribes.
   * @example
   * ```ts
   * node.flags.subscribe((flags) => console.table(flags));
   * ```
   */
  readonly subscribe: (listener: (items: readonly Item<Output>[]) => void) => () => void;
  /** Calls the listener for each later change of a value. Returns a function that unsubscribes. */
  readonly onChange: (listener: (change: SharedChange<Output>) => void) => () => void;
}

/** A node of the cluster. It is frozen. */
export interface Peer {
  readonly id: string;
  readonly name: string;
  readonly isSelf: boolean;
  /** True for this node, for a connected node, and for a node that a connected node reports as connected. */
  readonly isAlive: boolean;
}

/** A node's methods and properties, without its kinds. */
export interface NodeMethods extends HostMethods {
  /** This node's id: the `owner` of its records. */
  readonly id: string;
  /** All nodes, this one included, in the order in which they joined. Returns the same frozen list until something changes. */
  readonly peers: () => readonly Peer[];
  /**
   * Calls the listener with the nodes, immediately and whenever a node joins, is removed, goes down or comes back.
   * Returns a function that unsubscribes.
   * @example
   * ```ts
   * node.onPeers((peers) => console.log(peers.filter(({ isAlive }) => isAlive)));
   * ```
   */
  readonly onPeers: (listener: (peers: readonly Peer[]) => void) => () => void;
}

/** A running node, with a property for each of its kinds. */
export type HostNode<K extends Kinds, S extends SharedSchemas = NoSchemas> = Omit<FleetMethods, keyof K> & {
  readonly [Name in keyof S]: SharedValues<StandardSchemaV1.InferInput<S[Name]>, StandardSchemaV1.InferOutput<S[Name]>>;
} & NodeMethods & {
    readonly [Name in keyof K]: Records<
      StandardSchemaV1.InferInput<K[Name]["schema"]>,
      StandardSchemaV1.InferOutput<K[Name]["schema"]>
    >;
  };
