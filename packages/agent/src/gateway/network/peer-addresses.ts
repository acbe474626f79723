import type { HostPort, LinkEnd } from "@arctic/controlplane/agent";
import type { LinkId, Notice, PeerId } from "@arctic/core";
import type { Clock } from "../../base/host/clock.ts";

export interface PeerAddressesOptions {
  readonly clock: Clock;
  readonly remoteOf: (link: LinkId) => HostPort | undefined;
  /** Resolves a name to the addresses that this host may dial. Rejects if there are none. */
  readonly resolve: (name: string) => Promise<readonly string[]>;
}

interface ResolvedName {
  addresses: readonly string[];
  /** When to resolve the name again, by the monotonic clock. */
  expiresAtMs: number;
}

/** A fixed interval, because the resolver does not report TTLs. Hosts with dynamic addresses use short TTLs. */
const RESOLVE_EVERY_MS = 5_000;

/** Finds the IP addresses of other peers: in DNS, and from their last links. */
export class PeerAddresses {
  readonly #options: PeerAddressesOptions;
  readonly #linkEndByPeer = new Map<PeerId, LinkEnd>();
  readonly #resolvedByName = new Map<string, ResolvedName>();

  constructor(options: PeerAddressesOptions) {
    this.#options = options;
  }

  /** Call this for each new link. */
  linked({ peer, link, direction }: Extract<Notice, { type: "peer_linked" }>): void {
    const remote = this.#options.remoteOf(link);
    if (remote !== undefined) this.#linkEndByPeer.set(peer, { ...remote, direction });
  }

  /** Returns the remote end of the peer's last link, even after that link has closed. */
  linkEndOf(peer: PeerId): LinkEnd | undefined {
    return this.#linkEndByPeer.get(peer);
  }

  /**
   * Returns the cached addresses of a host name, sorted. They may be some seconds old, and are empty until the first
   * lookup ends.
   */
  resolved(name: string): readonly string[] {
    const nowMs = this.#options.clock.elapsedMs();
    const known = this.#resolvedByName.get(name) ?? { addresses: [], expiresAtMs: 0 };
    this.#resolvedByName.set(name, known);
    if (nowMs >= known.expiresAtMs) {
      known.expiresAtMs = Number.POSITIVE_INFINITY;
      void this.#resolve(name, known);
    }
    return known.addresses;
  }

  /** If a name no longer resolves, its last addresses stay in use. */
  async #resolve(name: string, known: ResolvedName): Promise<void> {
    const { resolve, clock } = this.#options;
    known.addresses = await resolve(name).then(
      (addresses) => [...addresses].sort(),
      () => known.addresses,
    );
    known.expiresAtMs = clock.elapsedMs() + RESOLVE_EVERY_MS;
  }
}
