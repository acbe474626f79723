import { formatAddress, type IpAddress, maskAddress } from "../../base/addresses/cidr.ts";

/** The length of the IPv6 prefix within which one host can usually choose any address. */
const IPV6_SITE_BITS = 64;

interface Handshake {
  readonly source: string;
  readonly abort: () => void;
}

/**
 * Limits the number of TLS handshakes in progress. At the limit, a new handshake replaces the oldest handshake of the
 * source with the most handshakes. A source with many connections therefore blocks only itself.
 */
export class HandshakeLimit {
  limit: number;
  /** The handshakes by id, oldest first. */
  readonly #handshakes = new Map<string, Handshake>();

  constructor(limit: number) {
    this.limit = limit;
  }

  /**
   * Registers a handshake.
   * @param abort closes the connection. It may call {@link free}.
   */
  take(id: string, address: IpAddress, abort: () => void): void {
    if (this.#handshakes.size >= this.limit) this.#evictOldest();
    this.#handshakes.set(id, { source: sourceOf(address), abort });
  }

  /** Removes a handshake that has ended. Does nothing if the id is unknown. */
  free(id: string): void {
    this.#handshakes.delete(id);
  }

  #evictOldest(): void {
    const idsBySource = new Map<string, string[]>();
    for (const [id, { source }] of this.#handshakes) {
      const ids = idsBySource.get(source) ?? [];
      idsBySource.set(source, [...ids, id]);
    }
    const [busiest] = [...idsBySource.values()].sort((a, b) => b.length - a.length);
    const oldest = busiest?.[0] ?? "";
    const handshake = this.#handshakes.get(oldest);
    this.#handshakes.delete(oldest);
    handshake?.abort();
  }
}

/** The source that an address counts toward: the IPv4 address itself, or the /64 network of an IPv6 address. */
function sourceOf(address: IpAddress): string {
  if (address.family === 4) return formatAddress(address);
  return formatAddress({ family: 6, value: maskAddress(address, IPV6_SITE_BITS) });
}
