import type { Millis } from "../base/time.ts";
import type { PeerId } from "../identity/id.ts";

/** What this peer has observed about another peer. Stored locally, never replicated. */
export interface PeerBookEntry {
  readonly peer: PeerId;
  /**
   * Addresses (`host:port`) that led to a finished handshake, latest first, at most four. For a peer that has left or
   * was revoked, also the addresses that it announced.
   */
  readonly provenAddresses: readonly string[];
  readonly reachability: "connected" | "idle" | "unreachable";
  readonly lastHandshakeAt?: Millis;
  readonly lastSeenAt?: Millis;
}
