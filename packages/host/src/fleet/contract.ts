/** The options and methods for nodes that come and go, such as the replicas of a service. */
import type { InviteOptions } from "../device/contract.ts";

/** How a node finds its fleet, and how long it is remembered. */
export interface FleetOptions {
  /**
   * The result of `createSecret()`, instead of an invite. All nodes with this secret form one cluster, whichever starts
   * first, and all are its admins. To change it, deploy `[new, old]`, and then only the new secret.
   */
  readonly secret?: string | readonly (string | undefined)[] | undefined;
  /** With `false`, an admin whom this node invites ranks below it, and cannot remove it. Default: true. */
  readonly equalAdmins?: boolean | undefined;
  /**
   * Addresses at which members may run, as a list or separated by commas. A name stands for all of its IP addresses.
   * The node keeps trying them for as long as it runs.
   */
  readonly seeds?: string | readonly string[] | undefined;
  /**
   * Whether the others forget this node and its records once it has been dead for `afterMs` (default: one minute). It
   * needs a `secret` or an invite with `uses`, and is their default for a node without a store. The first start decides.
   */
  readonly ephemeral?: boolean | { readonly afterMs: number } | undefined;
}

/** An invite with `uses` or `expiresInMs` can be kept in a secret store, and given to every replica. */
export interface SharedInviteOptions extends InviteOptions {
  /** How many nodes may join, or `Infinity`. Default: 1. An ephemeral node frees its place once it is forgotten. */
  readonly uses?: number | undefined;
  /** How long nodes may join. Default: seven days for one node, and otherwise no limit. Nodes that have joined stay. */
  readonly expiresInMs?: number | undefined;
}

/** The life cycle of a node. */
export interface FleetMethods {
  /**
   * Returns an invite. Every member honours it, even after this node has gone. `remove(invite)` withdraws it.
   * @example
   * ```ts
   * const invite = node.invite({ uses: 100, expiresInMs: 86_400_000 });
   * ```
   */
  invite(options?: SharedInviteOptions): string;
  /**
   * Removes this node and its records from the cluster, and closes it. Resolves to true if a member that is not
   * leaving has confirmed all its writes. Otherwise they may be lost, and the others may treat the node as dead.
   * A node whose store may have the last copy of the shared values then only closes, and stays a member.
   * @example
   * ```ts
   * process.once("SIGTERM", () => node.leave());
   * ```
   */
  leave(): Promise<boolean>;
}
