import type { Millis } from "../../base/time.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Voucher } from "../../trust/voucher.ts";
import type { LinkId } from "../contract/input.ts";
import type { RegistryHashes } from "../contract/view.ts";

/** A connection to a peer that has proven its identity. */
export interface Link {
  readonly id: LinkId;
  readonly peer: PeerId;
  readonly publicKey: Uint8Array;
  readonly direction: "in" | "out";
  /** The address that the connection comes from. Undefined if this side dialled. */
  readonly remoteHost: string | undefined;
  /** When the connection was opened, and how long the handshake took. Monotonic. */
  readonly openedAt: Millis;
  readonly handshakeMs: number;
  /** The voucher that the other side showed when it dialled. */
  readonly voucher: Voucher | undefined;
  /** Identifies the run of the other side's process. It may arrive only with a heartbeat. */
  readonly boot: string | undefined;
  /** The latest heartbeat from the other side. Written by `Heartbeats` only. */
  heartbeat: ReceivedHeartbeat | undefined;
}

/** The contents of a peer's latest heartbeat. */
export interface ReceivedHeartbeat {
  /** Identifies the run of the other side's process. */
  readonly boot: string;
  readonly seq: number;
  /** The other side's wall clock minus the local monotonic clock. Setting the local wall clock does not change it. */
  readonly clockOffsetMs: number;
  readonly hashes: RegistryHashes;
  readonly licenseHash: string | undefined;
  /** The source address of this side's connection, as the other side sees it. */
  readonly observedHost: string | undefined;
}

/** State that one component keeps for each link. It is discarded with the link. */
export class PerLink<T> {
  readonly #stateByLink = new WeakMap<Link, T>();
  readonly #create: (link: Link) => T;

  constructor(create: (link: Link) => T) {
    this.#create = create;
  }

  of(link: Link): T {
    const known = this.#stateByLink.get(link);
    if (known !== undefined) return known;
    const created = this.#create(link);
    this.#stateByLink.set(link, created);
    return created;
  }
}

/** All live links. A peer can briefly have two links, in which case the newer link is in use. */
export class LinkTable {
  readonly #linkById = new Map<LinkId, Link>();
  readonly #inUseByPeer = new Map<PeerId, Link>();

  get(id: LinkId): Link | undefined {
    return this.#linkById.get(id);
  }

  /** The link in use to a peer. */
  to(peer: PeerId): Link | undefined {
    return this.#inUseByPeer.get(peer);
  }

  get isEmpty(): boolean {
    return this.#inUseByPeer.size === 0;
  }

  /** The link in use to each linked peer. */
  inUse(): Link[] {
    return [...this.#inUseByPeer.values()];
  }

  /** All links to a peer. */
  allTo(peer: PeerId): Link[] {
    return [...this.#linkById.values()].filter((link) => link.peer === peer);
  }

  all(): Link[] {
    return [...this.#linkById.values()];
  }

  /** Adds a link and uses it from now on. */
  add(link: Link): void {
    this.#linkById.set(link.id, link);
    this.#inUseByPeer.set(link.peer, link);
  }

  /** Removes a link. If there is another link to the same peer, that link is used again. */
  remove(link: Link): void {
    this.#linkById.delete(link.id);
    if (this.#inUseByPeer.get(link.peer) !== link) return;
    this.#inUseByPeer.delete(link.peer);
    const [other] = this.allTo(link.peer);
    if (other !== undefined) this.#inUseByPeer.set(link.peer, other);
  }
}
