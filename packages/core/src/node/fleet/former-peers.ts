import { keepLatest } from "../../base/collections.ts";
import { DAY_MS, MINUTE_MS, type Millis, SECOND_MS } from "../../base/time.ts";
import { bytesFromBase64url } from "../../encoding/base64url.ts";
import type { PeerId } from "../../identity/id.ts";
import type { SignedRecord } from "../../registry/record.ts";
import type { Standing } from "../../trust/authority.ts";
import type { Dialer } from "../connections/dialer.ts";
import type { NodeState } from "../state/state.ts";

const REMEMBERED = 1_024;
const DIALLED_FOR_MS = DAY_MS;
const DIAL_EVERY_MS = 2 * SECOND_MS;
const LONGEST_PAUSE_MS = 10 * MINUTE_MS;
const DIALS_AT_ONCE = 3;
const TIMER = "former peers";

/** A peer whose lease has lapsed. Instants are monotonic. */
interface FormerPeer {
  /** The version of its last lease. */
  readonly version: number;
  /** Its standing until then. A member may only be cut off by a partition. */
  readonly standing: Standing | undefined;
  readonly publicKey: string;
  readonly addresses: readonly string[];
  readonly lapsedAt: Millis;
  dialAt: Millis;
}

/** Remembers the latest peers whose leases have lapsed, in memory only, and dials them in case a partition has ended. */
export class FormerPeers {
  readonly #state: NodeState;
  readonly #dialer: () => Dialer;
  readonly #formerByPeer = new Map<PeerId, FormerPeer>();

  constructor(state: NodeState, dialer: () => Dialer) {
    this.#state = state;
    this.#dialer = dialer;
  }

  get(peer: PeerId): Pick<FormerPeer, "version" | "standing"> | undefined {
    return this.#formerByPeer.get(peer);
  }

  /** Call it before the lease and the peer's other records are dropped. */
  add({ owner, version, key: publicKey }: SignedRecord): void {
    const { registry, book, now, timers } = this.#state;
    const peer = owner as PeerId;
    const standing = this.#state.standingOf(peer);
    const announced = (registry.liveOne("peer", peer, peer)?.body.addresses ?? []) as readonly string[];
    const known = [...new Set([...(book.get(peer)?.provenAddresses ?? []), ...announced])];
    const addresses = standing === "member" ? known.slice(0, 4) : [];
    const { monotonic } = now;
    this.#formerByPeer.set(peer, { version, standing, publicKey, addresses, lapsedAt: monotonic, dialAt: monotonic });
    keepLatest(this.#formerByPeer, REMEMBERED);
    if (addresses.length > 0) timers.setSooner(TIMER, 0, () => this.#dial());
  }

  delete(peer: PeerId): void {
    this.#formerByPeer.delete(peer);
  }

  /** Dials the peers that are due. Each pause is a quarter of the peer's absence, unless this peer has no link at all. */
  #dial(): void {
    const { links, now, timers } = this.#state;
    const sought = [...this.#formerByPeer.values()].filter(
      ({ addresses, lapsedAt }) => addresses.length > 0 && now.monotonic < lapsedAt + DIALLED_FOR_MS,
    );
    const due = sought.filter(({ dialAt }) => links.isEmpty || dialAt <= now.monotonic);
    // The two latest come first, because the others have more likely been replaced.
    const chosen = [...due.slice(-2), ...this.#state.someOf(due.slice(0, -2), DIALS_AT_ONCE - 2)];
    for (const former of chosen) {
      former.dialAt = now.monotonic + Math.min((now.monotonic - former.lapsedAt) / 4, LONGEST_PAUSE_MS);
      const expectKey = bytesFromBase64url(former.publicKey) ?? new Uint8Array();
      for (const address of former.addresses) this.#dialer().join({ type: "join", address, expectKey });
    }
    if (sought.length > 0) timers.set(TIMER, DIAL_EVERY_MS * (1 + this.#state.random()), () => this.#dial());
  }
}
