import type { Terms } from "../base/host-error.ts";

/** A connection that delivers messages whole and in order, or ends. */
export interface Pipe {
  /** Call this once. It also delivers the messages that arrived before the call. */
  start(onMessage: (message: Uint8Array) => void, onClose: () => void): void;
  send(message: Uint8Array): void;
  close(): void;
  /** The number of bytes queued for sending. */
  readonly bufferedBytes: number;
}

/** The common part of WebSockets and WebRTC data channels, in browsers and elsewhere. */
export interface SocketLike {
  binaryType: string;
  readonly bufferedAmount: number;
  send(data: Uint8Array<ArrayBuffer>): void;
  close(): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: "close" | "error", listener: () => void): void;
}

/** The common part of the MessagePorts of browsers and of Node. */
export interface PortLike {
  postMessage(message: unknown): void;
  start(): void;
  close(): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: "close", listener: () => void): void;
}

/** An open connection that the application provides. */
export type Connection = SocketLike | PortLike;

/** Returns the error for an address that has neither answered nor refused. */
export function timeoutAt(address: string): Error {
  return new DOMException(`${address}: no answer in time`, "TimeoutError");
}

export const isTimeout = (error: unknown): boolean => error instanceof DOMException && error.name === "TimeoutError";

/** The node to which a listener hands its accepted connections. Its cluster and its invites may change. */
export interface Acceptor {
  readonly cluster: string;
  /** The name of the store, if several tabs may run this node. */
  readonly sharedStore?: string | undefined;
  readonly sealedInvites?: readonly string[] | undefined;
  /** Called with the sealed invites of a node that has asked a question. */
  onSealedInvites?(sealed: readonly string[]): void;
  /** Called with a warning if other processes accept connections on the same port. */
  onSharedPort?(message: string): void;
  /** False while another tab answers for this node. */
  isAnswering?(): boolean;
  /**
   * Another cluster's member has dialled this address, and expected one of its peers. Nothing proves that claim.
   * @param describe returns the warning for a node that has just founded its cluster
   */
  onOtherCluster?(describe: (terms: Terms) => string): void;
  /** `remoteHost`: the address of the other end, as far as it is known. */
  accept(pipe: Pipe, remoteHost: string): void;
}

/** Accepts connections for a node until it is closed. */
export interface Listener {
  /** `host:port` by which others reach the node, in the order to try. */
  readonly addresses: readonly string[];
  close(): Promise<void>;
}

export function pipeOf(connection: Connection): Pipe {
  return "postMessage" in connection ? portPipe(connection) : socketPipe(connection);
}

function socketPipe(socket: SocketLike): Pipe {
  socket.binaryType = "arraybuffer";
  // In Node, an error without a listener ends the process. A malformed frame causes one, even before `start`.
  socket.addEventListener("error", () => undefined);
  return {
    start(onMessage, onClose) {
      socket.addEventListener("message", ({ data }) => {
        if (data instanceof ArrayBuffer) onMessage(new Uint8Array(data));
        else socket.close();
      });
      socket.addEventListener("close", onClose);
    },
    send(message) {
      try {
        socket.send(message as Uint8Array<ArrayBuffer>);
      } catch {
        // A data channel throws if it is closing or its buffer is full.
        socket.close();
      }
    },
    close: () => socket.close(),
    get bufferedBytes() {
      return socket.bufferedAmount;
    },
  };
}

/** How long a closing port waits for the other end, which may be gone. */
const CLOSE_TIMEOUT_MS = 1_000;

/**
 * Wraps a MessagePort. Not every runtime reports that the other end was closed, so an empty message signals the close.
 * The other end replies with an empty message, as in a WebSocket's closing handshake. Once the pipe has ended, all
 * earlier messages have therefore been read.
 */
function portPipe(port: PortLike): Pipe {
  let isOpen = true;
  let closeTimer: ReturnType<typeof setTimeout> | undefined;
  let closed: () => void = () => undefined;
  const close = () => {
    if (!isOpen || closeTimer !== undefined) return;
    port.postMessage(new Uint8Array());
    closeTimer = setTimeout(end, CLOSE_TIMEOUT_MS);
  };
  const end = () => {
    if (!isOpen) return;
    close();
    isOpen = false;
    clearTimeout(closeTimer);
    port.close();
    closed();
  };
  return {
    start(onMessage, onClose) {
      closed = onClose;
      port.addEventListener("message", ({ data }) => {
        if (!(data instanceof Uint8Array && data.length > 0)) end();
        else if (closeTimer === undefined) onMessage(data);
      });
      port.addEventListener("close", end);
      port.start();
    },
    send: (message) => port.postMessage(message),
    close,
    bufferedBytes: 0,
  };
}
