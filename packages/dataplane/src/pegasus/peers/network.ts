import type { Clock } from "../flows/clock.ts";
import type { PeerLink, Receiver } from "../flows/lane.ts";
import type { RetryQueue } from "./retry-queue.ts";

/** The clock, randomness and sockets that are injected into the code of this folder. */

export interface Network {
  readonly clock: Clock;
  /** Shared by all dials of a worker. */
  readonly retries: RetryQueue;
  /** A number from 0 (inclusive) to 1 (exclusive). */
  random(): number;
  /** An unpredictable id, in hexadecimal. */
  randomId(bytes: number): string;
  /** Calls `done` once and not synchronously, unless the returned function cancels the connection. */
  connect(target: Target, done: (result: AuthenticatedSocket | DialError) => void): () => void;
}

/**
 * The purpose of a link. ALPN negotiates it together with the protocol's version.
 *
 * - `link`: the dialling side opens flows.
 * - `reverse`: the accepting side uses the link as if it had dialled, so that a host behind NAT can be reached.
 * - `line`: like `reverse`, but dialled from one of several uplinks, and used in addition to the other links.
 */
export type LinkKind = "link" | "reverse" | "line";

export interface Target {
  readonly host: string;
  readonly port: number;
  /** If absent, the host's routes choose the source address. */
  readonly localAddress?: string;
  readonly kind: LinkKind;
  /** The fingerprint of the certificate with which the other side must authenticate. */
  readonly fingerprint: string;
}

export interface DialError {
  readonly error: string;
  /** The addresses at which a host has refused the connection. */
  readonly refusedAt?: readonly string[];
}

export function isDialError(result: object): result is DialError {
  return "error" in result;
}

/** When TCP probes a silent connection, and when it gives up. */
export interface KeepalivePace {
  readonly idleMs: number;
  /** The time between unanswered probes, and their number. */
  readonly retryMs: number;
  readonly probes: number;
}

/** The keepalives of one TCP connection. */
export interface Keepalive {
  /** The same for all connections between the same two addresses. */
  readonly path: string;
  /** Probes at once if the connection has been silent for longer than the new `idleMs`. */
  setPace(pace: KeepalivePace): void;
  /** @param listener called with true if the connection timed out or was reset. */
  onEnded(listener: (hasFailed: boolean) => void): void;
}

/** A connection to a peer after the TLS handshake. Nothing reads from it until {@link open} makes it a link. */
export interface AuthenticatedSocket {
  readonly kind: LinkKind;
  /** The fingerprint of the certificate with which the other side authenticated. */
  readonly fingerprint: string;
  /** A description of the other end, for messages. */
  readonly where: string;
  /** The address that answered, if this host dialled it. */
  readonly address?: string;
  /** The peer that relays the connection. Undefined if it is direct. */
  readonly relayId?: string;
  /** Whether the connection goes through the peer's agent. */
  readonly isShared?: boolean;
  /** Undefined if the connection runs over a relay. */
  readonly keepalive?: Keepalive | undefined;
  /** Starts reading. */
  open(handlers: LinkHandlers): PeerLink;
  /** Keeps the connection alive for a later {@link open}. */
  hold(onClosed: () => void): void;
  close(): void;
}

export interface LinkHandlers {
  /** Length of the other side's first message: the preface, or the reply to it. */
  readonly prefaceBytes: number;
  /** Returns the function that receives the bytes after the preface. @throws ProtocolError */
  readonly onPreface: (preface: Buffer) => Receiver;
  readonly onClosed: (reason: string) => void;
}
