import type { Socket } from "node:net";
import { libc, type SocketError } from "../../linux/libc.ts";
import type { ResetCode } from "../flows/frame.ts";
import { type OnRead, plainSocket, socketFromFd } from "../link/node-internals.ts";

/** Connects to a server from the first source address that is free. A connected socket keeps no reference to the dial. */

export interface DialTarget {
  readonly host: string;
  readonly port: number;
  readonly timeoutMs: number;
  /** If a source is in use, the dial tries the next source. If absent, the kernel chooses the source. */
  readonly sources?: readonly DialSource[];
  /** Sets the options of a source's socket before it connects. */
  readonly prepare?: (fd: number) => void;
}

/** Creates a socket and passes on its descriptor. */
export type DialSource = (take: (socket: number | SocketError) => void) => void;

/**
 * Receives the connected socket or the reason for the failure. Called once, and never in the turn that started the
 * dial.
 */
export type OnDialled = (result: Socket | ResetCode) => void;

/**
 * The errors that mean that a source port is privileged, or is in use by another connection to the same destination.
 */
const SOURCE_TAKEN: ReadonlySet<string> = new Set(["EADDRINUSE", "EADDRNOTAVAIL", "EACCES"]);

export class ServerDial {
  readonly #target: DialTarget;
  readonly #onRead: OnRead;
  readonly #onDialled: OnDialled;
  readonly #timeout: NodeJS.Timeout;
  #socket: Socket | undefined;
  #sourceIndex = 0;
  #isOver = false;

  constructor(target: DialTarget, onRead: OnRead, onDialled: OnDialled) {
    this.#target = target;
    this.#onRead = onRead;
    this.#onDialled = onDialled;
    this.#timeout = setTimeout(() => this.#fail("connect_timeout"), target.timeoutMs);
    this.#start();
  }

  /** Closes the socket, unless it has been handed over. No result follows. */
  cancel(): void {
    if (this.#isOver) return;
    this.#end();
    this.#socket?.destroy();
  }

  #start(): void {
    const source = this.#target.sources?.[this.#sourceIndex];
    if (source === undefined) this.#connect(plainSocket(this.#onRead));
    else source((socket) => this.#takeSourceSocket(socket));
  }

  #takeSourceSocket(socket: number | SocketError): void {
    if (typeof socket !== "number") {
      if (!this.#tryNextSource(socket.code)) setImmediate(() => this.#fail("connect_failed"));
    } else if (this.#isOver) libc().close(socket);
    else {
      this.#target.prepare?.(socket);
      this.#connect(socketFromFd(socket, this.#onRead));
    }
  }

  #connect(socket: Socket): void {
    this.#socket = socket;
    const onError = ({ code }: NodeJS.ErrnoException): void => {
      if (!this.#tryNextSource(code)) this.#fail(resetCodeOf(code));
    };
    socket.on("error", onError);
    socket.once("connect", () => {
      if (this.#isOver) return;
      this.#end();
      this.#onDialled(socket);
      socket.off("error", onError);
    });
    socket.connect({ host: this.#target.host, port: this.#target.port });
  }

  /** Returns false if the error is final. */
  #tryNextSource(errorCode = ""): boolean {
    const hasNext = this.#sourceIndex + 1 < (this.#target.sources?.length ?? 0);
    if (this.#isOver || !hasNext || !SOURCE_TAKEN.has(errorCode)) return false;
    this.#sourceIndex += 1;
    this.#start();
    return true;
  }

  #fail(code: ResetCode): void {
    if (this.#isOver) return;
    this.cancel();
    this.#onDialled(code);
  }

  #end(): void {
    this.#isOver = true;
    clearTimeout(this.#timeout);
  }
}

function resetCodeOf(errorCode: string | undefined): ResetCode {
  switch (errorCode) {
    case "ECONNREFUSED":
      return "connect_refused";
    case "ETIMEDOUT":
      return "connect_timeout";
    case "ENETUNREACH":
    case "EHOSTUNREACH":
    // An IPv6 router has answered "administratively prohibited".
    case "EACCES":
      return "connect_unreachable";
  }
  return "connect_failed";
}
