/** The options and methods that `openNode` and @arctic/team's `openTeam` have in common. */
import type { ClusterNode, Input, SignedRecord } from "@arctic/core";
import type { OpenInvite } from "../membership/invite.ts";
import type { Backend } from "../store/backend.ts";
import type { Connection } from "../transport/pipe.ts";

/** Where a node keeps its data, and how it finds the others. */
export interface HostOptions<Listen = never> {
  /** The store for the records and keys: a file, or a database that the tabs of a browser share. Default: memory. */
  readonly store?: string | Backend | undefined;
  /**
   * An invite from another member. It is needed only once: afterwards the store knows the other members. Without an
   * invite, the first start founds a new cluster. A node that is already a member uses only the addresses in a later
   * invite.
   */
  readonly invite?: string | undefined;
  /** Accepts connections from other members on a port, or at a local `host:port`. At least one member must listen. */
  readonly listen?: Listen | undefined;
  /** A display name. Later starts may omit it. */
  readonly name?: string | undefined;
  /** A member's `host:port` or WebSocket URL, or an open connection to a member, besides the addresses that are known already. */
  readonly connection?: Connection | string | undefined;
  /** Called for a problem that a person has to fix. Default: prints the message with `console.warn`. */
  readonly onWarning?: ((warning: HostWarning) => void) | undefined;
}

/** A problem that a person has to fix. The node keeps running as well as it can. */
export interface HostWarning {
  /**
   * `clock_differs`: the clock differs from the connected members' clocks. `duplicate_device`: a copy of this store is
   * also running. `not_admitted`: the cluster has forgotten this ephemeral node, and does not let it join again.
   * `other_cluster`: this node has founded a cluster, but a member of another cluster looks for its peer at
   * this address. `option_unknown`: an option has no effect. `secret_differs`: the seeds belong to another fleet.
   * `port_shared`: other workers listen on the same port.
   * `not_delivered`: no member has confirmed a removal, or the last writes in a store that closes. `seed_silent`: a seed keeps
   * `synced` from being true.
   * `removal_not_stored`: only memory holds a removal. `invite_too_long`: invites approach the size limit of a variable.
   */
  readonly code:
    | "clock_differs"
    | "duplicate_device"
    | "store_failed"
    | "other_cluster"
    | "option_unknown"
    | "secret_differs"
    | "port_shared"
    | "removal_not_stored"
    | "invite_too_long"
    | "not_admitted"
    | "not_delivered"
    | "seed_silent";
  /** What is wrong, and what to do. */
  readonly message: string;
}

/** The role that an invite grants. */
export interface InviteOptions {
  /**
   * `member` (default): another person or program. `device`: another of your own devices. `admin`: a member who may
   * invite and remove others. An admin whom the founder invites can also remove the founder's devices.
   */
  readonly as?: "member" | "admin" | "device" | undefined;
}

/** Membership, connections and the store. */
export interface HostMethods {
  /**
   * Returns an invite, with which one node can join within seven days. Send it over a channel that you trust.
   * @example
   * ```ts
   * console.log(node.invite({ as: "admin" }));
   * ```
   */
  invite(options?: InviteOptions): string;
  /** The open single-use invites of all members, the oldest first. */
  invites(): OpenInvite[];
  /**
   * Removes a node or a member by its id, or an unused invite by its id or text. Removing a member also removes its devices
   * and unused invites. Resolves once the removal is saved and the connected nodes hold it. It waits two seconds at most
   * for their answer.
   */
  remove(id: string, reason?: string): Promise<void>;
  /**
   * Connects to a member at `host:port` or a WebSocket URL, for example after a server has moved. Or uses an open connection
   * to a member: a MessagePort, a WebSocket or a WebRTC data channel, whose other end is passed to `accept`.
   * @example
   * ```ts
   * node.connect("new.example.com:7946");
   * ```
   */
  connect(connection: Connection | string): void;
  /** Accepts the other end of a connection that a member passed to `connect` or as the option `connection`. */
  accept(connection: Connection): void;
  /**
   * Resolves to true once there is a connection, and all directly connected members hold the same records. Resolves to false if that
   * takes longer than `withinMs` (default: 30 seconds).
   */
  synced(withinMs?: number): Promise<boolean>;
  /**
   * `false` disconnects, and the node works offline until it is called with `true`. Afterwards, pass your own
   * connections to `connect` again.
   */
  setOnline(isOnline: boolean): void;
  /**
   * Copies the open store, including its keys. Pass the copy as the option `store` to open it. Replaces an earlier
   * backup of this store, and refuses to replace anything else.
   */
  backup(store: string | Backend): Promise<void>;
  /**
   * Saves everything and disconnects. It first waits until the connected nodes hold the earlier writes and removals:
   * up to two minutes while they read a backlog, and otherwise up to two seconds. Without a store, it
   * rejects with `not_delivered` if no member confirms the last writes. The node is closed even then.
   */
  close(): Promise<void>;
  /** Direct access to core, for features that this API does not expose. See @arctic/core. */
  readonly core: { readonly node: ClusterNode; feed(input: Input): SignedRecord | undefined };
}
