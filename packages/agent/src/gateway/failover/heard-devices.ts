import type { DeviceReport } from "@arctic/dataplane";

/** WireGuard rejects a session's packets this long after its handshake. */
const SESSION_MS = 180_000;
/** A device counts as heard for this long, so that a delayed session claim is still made. */
const HEARD_MS = 8_000;

interface Reading {
  readonly bytesIn: number;
  readonly heardAt: number;
  readonly hadSession: boolean;
}

/**
 * Finds the devices that send to this gateway although another gateway has their session, from successive reports of the
 * data plane. Pure.
 *
 * Packets that arrived while this gateway had the session do not count. They may be older than the other gateway's claim,
 * and the two gateways would then take the device from each other in turn.
 */
export class HeardDevices {
  #byKey = new Map<string, Reading>();

  /**
   * @param ownSessions the public keys of the devices whose session this gateway has
   * @param now milliseconds since the epoch
   */
  note({ peers }: Pick<DeviceReport, "peers">, ownSessions: ReadonlySet<string>, now: number): void {
    const before = this.#byKey;
    this.#byKey = new Map();
    for (const { public_key, bytes_in, handshake_at = "" } of peers) {
      const last = before.get(public_key);
      const ageMs = now - Date.parse(handshake_at);
      // Require a recent handshake: a replayed initiation counts as received bytes, but completes no handshake.
      const hasSent = last !== undefined && bytes_in !== last.bytesIn && ageMs < SESSION_MS;
      const isHeard = hasSent || (last === undefined && ageMs < HEARD_MS);
      const hadSession = ownSessions.has(public_key);
      let heardAt = isHeard ? now : (last?.heardAt ?? Number.NEGATIVE_INFINITY);
      if (hadSession || last?.hadSession === true) heardAt = Number.NEGATIVE_INFINITY;
      this.#byKey.set(public_key, { bytesIn: bytes_in, heardAt, hadSession });
    }
  }

  has(publicKey: string, now: number): boolean {
    const heardAt = this.#byKey.get(publicKey)?.heardAt;
    return heardAt !== undefined && now - heardAt < HEARD_MS;
  }
}
