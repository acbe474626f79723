import type { Clock } from "../flows/clock.ts";
import type { PeerLink, Receiver } from "../flows/lane.ts";
import type { RetryQueue } from "./retry-queue.ts";

/** All that the code of this folder knows of time, randomness and sockets. */

export interface Network {
  readonly clock: Clock;
  /** Shared by all dials of a worker. */
  readonly retries: RetryQueue;
  /** From 0 to below 1. */
  random(): number;
  /** In hexadecimal, and not guessable. */
  randomId(bytes: number): string;
  /** Calls `done` once and not synchronously, unless the returned function cancels the connection. */
  connect(target: Target, done: (result: AuthenticatedSocket | DialError) => void): () => void;
}

/**
 * What a link is for. The handshake names it (ALPN), with the protocol's version.
 * - `link`: the side that dials opens flows.
 * - `reverse`: the side that was dialled uses it as if it had dialled. So a host behind NAT can be reached.
 * - `line`: the same, from one of several uplinks. It adds to the other links.
 */
export type LinkKind = "link" | "reverse" | "line";

export interface Target {
  readonly host: string;
  readonly port: number;
  /** The host's routes choose one if it is absent. */
  readonly localAddress?: string;
  readonly kind: LinkKind;
  /** Of the certificate that the other side must prove. */
  readonly fingerprint: string;
}

export interface DialError {
  readonly error: string;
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
  /** @param listener gets true if the connection has timed out or was reset. */
  onEnded(listener: (hasFailed: boolean) => void): void;
}

/** A connection to a peer after the TLS handshake. Nothing reads from it until {@link open} makes it a link. */
export interface AuthenticatedSocket {
  readonly kind: LinkKind;
  /** Of the certificate that the other side proved. */
  readonly fingerprint: string;
  /** The other end, for people. */
  readonly where: string;
  /** The address that answered, if this host dialled it. */
  readonly address?: string;
  /** The peer that relays the connection. Undefined if it is direct. */
  readonly relayId?: string;
  /** Whether it leads through the peer's agent. */
  readonly isShared?: boolean;
  /** Undefined if the connection runs over a relay. */
  readonly keepalive?: Keepalive | undefined;
  /** Begins to read. */
  open(handlers: LinkHandlers): PeerLink;
  /** Keeps it alive for a later {@link open}. */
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
