/** The options and methods that `openNode` and @arctic/team's `openTeam` have in common. */
import type { ClusterNode, Input, SignedRecord } from "@arctic/core";
import type { Backend } from "../store/backend.ts";
import type { Connection } from "../transport/pipe.ts";

/** Where a node keeps its data, and how it finds the others. */
export interface HostOptions<Listen = never> {
  /** The store for the records and keys: a file, or a database that the tabs of a browser share. Default: memory. */
  readonly store?: string | Backend | undefined;
  /**
   * Another member's invite. Needed once: afterwards the store knows the others. Without it the first start founds a new cluster. A member
   * takes only the addresses from a later invite.
   */
  readonly invite?: string | undefined;
  /** Accepts connections of other members, on a port. At least one member does. */
  readonly listen?: Listen | undefined;
  /** A name for people. Later starts may omit it. */
  readonly name?: string | undefined;
  /** A member's `host:port`, or an open connection to a member, besides the addresses that are known already. */
  readonly connection?: Connection | string | undefined;
  /** Called if something happens that a person has to put right. Default: `console.warn` of the message. */
  readonly onWarning?: ((warning: HostWarning) => void) | undefined;
}

/** Something that a person has to put right. The node goes on as well as it can. */
export interface HostWarning {
  /** `clock_differs` from the connected members' clocks. `duplicate_device`: a copy of this store runs, too. */
  readonly code: "clock_differs" | "duplicate_device" | "store_failed";
  /** What is wrong, and what to do. */
  readonly message: string;
}

/** Whom an invite admits. */
export interface InviteOptions {
  /**
   * `member` (default): another person or program. `device`: another device of yours. `admin`: a member who may invite and remove others.
   * An admin whom the founder invites can also remove the founder's devices.
   */
  readonly as?: "member" | "admin" | "device" | undefined;
}

/** Membership, connections and the store. */
export interface HostMethods {
  /**
   * A text by which one node can join, once. Send it over a channel that you trust.
   * @example
   * ```ts
   * console.log(node.invite({ as: "admin" }));
   * ```
   */
  invite(options?: InviteOptions): string;
  /**
   * Removes a node or a member by its id, or an invite that nobody has used by its text. A member's devices and unused invites end, too.
   * Resolves once the removal is saved and sent to the connected nodes.
   */
  remove(id: string, reason?: string): Promise<void>;
  /**
   * Connects to a member at `host:port`, for example after a server has moved. Or uses an open connection to a member: a MessagePort, a
   * WebSocket or a WebRTC data channel, whose other end is passed to `accept`.
   * @example
   * ```ts
   * node.connect("new.example.com:7946");
   * ```
   */
  connect(connection: Connection | string): void;
  /** Takes the other end of a connection that a member passed to `connect`, or as the option `connection`. */
  accept(connection: Connection): void;
  /**
   * Resolves to true once there is a connection, and all directly connected members hold the same records. Resolves to false if that
   * takes longer than `withinMs` (default: 30 seconds).
   */
  synced(withinMs?: number): Promise<boolean>;
  /** `false`: disconnects, and works offline until `true`. Pass connections of your own to `connect` again. */
  setOnline(isOnline: boolean): void;
  /**
   * Copies the store, with its keys, while it is open. The option `store` opens the copy. Replaces an earlier backup of this store, and
   * refuses to replace anything else.
   */
  backup(store: string | Backend): Promise<void>;
  /** Saves everything and disconnects. */
  close(): Promise<void>;
  /** The engine, for what this API leaves out: see @arctic/core. */
  readonly core: { readonly node: ClusterNode; feed(input: Input): SignedRecord | undefined };
}
