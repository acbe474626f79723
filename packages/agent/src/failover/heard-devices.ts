import type { DeviceReport } from "@arctic/dataplane";

/** WireGuard rejects a session's packets this long after its handshake. */
const SESSION_MS = 180_000;
/**
 * A device counts as heard for this long, so that a delayed session claim is still made. A device moves after 15
 * seconds.
 */
const HEARD_MS = 8_000;

/** Finds the devices that send to this gateway now, from successive reports of the data plane. Pure. */
export class HeardDevices {
  #byKey = new Map<string, { readonly bytesIn: number; readonly heardAt: number }>();

  /** @param now milliseconds since the epoch */
  note({ peers }: Pick<DeviceReport, "peers">, now: number): void {
    const before = this.#byKey;
    this.#byKey = new Map();
    for (const { public_key, bytes_in, handshake_at = "" } of peers) {
      const last = before.get(public_key);
      const ageMs = now - Date.parse(handshake_at);
      // Require a recent handshake: a replayed initiation counts as received bytes, but completes no handshake.
      const hasSent = last !== undefined && bytes_in !== last.bytesIn && ageMs < SESSION_MS;
      const isHeard = hasSent || (last === undefined && ageMs < HEARD_MS);
      const heardAt = isHeard ? now : (last?.heardAt ?? Number.NEGATIVE_INFINITY);
      this.#byKey.set(public_key, { bytesIn: bytes_in, heardAt });
    }
  }

  has(publicKey: string, now: number): boolean {
    const heardAt = this.#byKey.get(publicKey)?.heardAt;
    return heardAt !== undefined && now - heardAt < HEARD_MS;
  }
}
