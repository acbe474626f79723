import { lastErrorName, libc, SocketError } from "../../base/linux/libc.ts";
import type { Endpoint, ResetCode } from "../frames/frame.ts";
import { socketAddress } from "../link/socket.ts";
import { prepareLanSocket, takeSocketError } from "./lan-socket.ts";
import { closeDescriptor, EVENTS, type Polled, watchDescriptor } from "./poller.ts";

/** Connects to a server from the first source address that is free. A connected socket keeps no reference to the dial. */

export interface DialTarget {
  readonly server: Endpoint;
  readonly timeoutMs: number;
  /** If a source is in use, the dial tries the next source. */
  readonly sources: readonly DialSource[];
  /** Sets the options of a source's socket before it connects. */
  readonly prepare?: (fd: number) => void;
}

/** Creates a non-blocking socket and passes on its descriptor. */
export type DialSource = (take: (socket: number | SocketError) => void) => void;

/** `dialled` or `dialFailed` is called once, and never in the turn that started the dial. */
export interface DialHandler {
  /** Whether the dial must outlast its timeout. It then continues until the kernel gives up. */
  readonly mustKeepDialling?: boolean;
  beforeConnect?(fd: number): void;
  /**
   * Takes over the descriptor and its watch.
   * @param events the descriptor's present events.
   * @param error present if the server has already reset the connection. The socket no longer reports that error.
   */
  dialled(fd: number, events: number, error: string | undefined): void;
  dialFailed(code: ResetCode): void;
}

/**
 * The errors that mean that a source port is privileged, or is in use by another connection to the same destination.
 */
const SOURCE_TAKEN: ReadonlySet<string> = new Set(["EADDRINUSE", "EADDRNOTAVAIL", "EACCES"]);
/** The errors of a connection that was established before it failed. */
const RESET_WHEN_OPEN: ReadonlySet<string> = new Set(["ECONNRESET", "EPIPE"]);

export class ServerDial implements Polled {
  readonly #target: DialTarget;
  readonly #handler: DialHandler;
  readonly #timeout: NodeJS.Timeout;
  #fd: number | undefined;
  #sourceIndex = 0;
  #isOver = false;

  constructor(target: DialTarget, handler: DialHandler) {
    this.#target = target;
    this.#handler = handler;
    this.#timeout = setTimeout(() => {
      if (handler.mustKeepDialling !== true) this.#fail("connect_timeout");
    }, target.timeoutMs);
    this.#start();
  }

  /** Closes the socket, unless it has been handed over. No result follows. */
  cancel(): void {
    this.#close();
    this.#end();
  }

  ready(events: number): void {
    const fd = this.#fd;
    if (fd === undefined || (events & (EVENTS.writable | EVENTS.broken)) === 0) return;
    const error = (events & EVENTS.broken) === 0 ? undefined : takeSocketError(fd);
    if (error !== undefined && !RESET_WHEN_OPEN.has(error)) {
      this.#sourceFailed(error);
      return;
    }
    this.#fd = undefined;
    this.#end();
    this.#handler.dialled(fd, events, error);
  }

  #start(): void {
    this.#target.sources[this.#sourceIndex]?.((socket) => {
      if (typeof socket !== "number") this.#sourceFailed(socket.code, "connect_failed");
      else if (this.#isOver) closeDescriptor(socket);
      else this.#connect(socket);
    });
  }

  #connect(fd: number): void {
    this.#fd = fd;
    // From here on, closing sends a reset. The server may accept before this process hears of it.
    prepareLanSocket(fd);
    this.#target.prepare?.(fd);
    this.#handler.beforeConnect?.(fd);
    const address = socketAddress(this.#target.server);
    const error = libc().connect(fd, address, address.length) === 0 ? undefined : lastErrorName();
    if (error !== undefined && error !== "EINPROGRESS") {
      this.#sourceFailed(error);
      return;
    }
    try {
      watchDescriptor(fd, this);
    } catch (refusal) {
      if (!(refusal instanceof SocketError)) throw refusal;
      this.#sourceFailed(refusal.code);
    }
  }

  #sourceFailed(error: string, code = resetCodeOf(error)): void {
    this.#close();
    if (this.#isOver) return;
    this.#sourceIndex += 1;
    if (this.#sourceIndex < this.#target.sources.length && SOURCE_TAKEN.has(error)) this.#start();
    else setImmediate(() => this.#fail(code));
  }

  #fail(code: ResetCode): void {
    if (this.#isOver) return;
    this.cancel();
    this.#handler.dialFailed(code);
  }

  #close(): void {
    if (this.#fd !== undefined) closeDescriptor(this.#fd);
    this.#fd = undefined;
  }

  #end(): void {
    this.#isOver = true;
    clearTimeout(this.#timeout);
  }
}

function resetCodeOf(error: string): ResetCode {
  switch (error) {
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
