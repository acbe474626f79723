import type { AgentOptions, IncomingMessage } from "node:http";
// The HTTPS agent also opens plain connections here. Importing node:http would make Node load its fetch implementation.
import { Agent, request } from "node:https";
import { Duplex } from "node:stream";
import { systemClock } from "../base/clock.ts";
import type { Endpoint } from "./endpoint.ts";
import { ConnectionError, reasonOf, TlsMismatchError } from "./error.ts";
import { type Opened, openSocket, type Trust } from "./opening.ts";

export interface WireRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
  readonly timeoutMs: number;
  /** Whether the request may be sent again if it is unclear whether it arrived. */
  readonly isRepeatable: boolean;
}

export interface WireReply {
  readonly status: number;
  readonly text: string;
  /** The agent's time, from the HTTP `Date` header. */
  readonly date: string | undefined;
  /** The records that a write has stored, from the header `X-Arctic-Seen`. */
  readonly seen: string | undefined;
}

/** A reply whose body is still arriving. */
export interface WireStream {
  readonly status: number;
  /** The agent's time, from the HTTP `Date` header. */
  readonly date: string | undefined;
  /** Reads the whole body. Only for replies that end. */
  readonly text: () => Promise<string>;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** Event streams send a heartbeat every 15 s, so a stream that is silent for this long is dead. */
const SILENT_MS = 45_000;

/** A larger reply fails with an error. */
const MAX_REPLY_BYTES = 32 * 1024 * 1024;

/**
 * Connections to one agent. Each is checked against `trust` between the TLS handshake and the first byte of a request, so
 * that no secret reaches another server.
 */
export class ConnectionPool {
  readonly endpoint: Endpoint;
  readonly #kept: Agent;
  readonly #single: Agent;
  /** Streams are long-lived, so they have their own pool and cannot exhaust the connections for calls. */
  readonly #streaming: Agent;

  constructor(endpoint: Endpoint, trust: Trust | undefined, connectTimeoutMs: number) {
    this.endpoint = endpoint;
    const open = (opened: Opened) => openSocket(endpoint, trust, connectTimeoutMs, opened);
    this.#kept = new CheckedAgent(open, { keepAlive: true, maxSockets: 8 });
    this.#single = new CheckedAgent(open, { keepAlive: false, maxSockets: 8 });
    this.#streaming = new CheckedAgent(open, { keepAlive: false });
  }

  /**
   * Sends a request. Throws ConnectionError or TlsMismatchError.
   *
   * If a reused connection turns out to be dead, it is unclear whether the agent received the request. Therefore only
   * repeatable requests reuse connections, and they are retried on a new connection.
   */
  async send(wire: WireRequest): Promise<WireReply> {
    if (!wire.isRepeatable) return this.#sendOver(this.#single, wire);
    try {
      return await this.#sendOver(this.#kept, wire);
    } catch (error) {
      if (error instanceof StaleConnectionError) return this.#sendOver(this.#single, wire);
      throw error;
    }
  }

  /**
   * Sends the request and returns the reply while its body is still arriving. Throws ConnectionError or
   * TlsMismatchError. Iterating over the chunks throws ConnectionError if nothing arrives for 45 s.
   */
  stream(wire: WireRequest, signal: AbortSignal | undefined): Promise<WireStream> {
    const { endpoint } = this;
    return new Promise((resolve, reject) => {
      const outgoing = this.#request(this.#streaming, wire, signal);
      const cancel = systemClock.after(wire.timeoutMs, () => outgoing.destroy(new Error(lateAfter(wire.timeoutMs))));
      outgoing.on("error", (error) => {
        cancel();
        const isDescribed = error instanceof TlsMismatchError || error instanceof ConnectionError;
        reject(isDescribed ? error : new ConnectionError(endpoint.text, reasonOf(error), false));
      });
      outgoing.on("response", (incoming) => {
        cancel();
        resolve({
          status: incoming.statusCode ?? 0,
          date: incoming.headers.date,
          text: () => readText(incoming),
          chunks: chunksOf(incoming, endpoint, signal),
        });
      });
      outgoing.end();
    });
  }

  close(): void {
    this.#kept.destroy();
    this.#single.destroy();
    this.#streaming.destroy();
  }

  #request(agent: Agent, wire: WireRequest, signal: AbortSignal | undefined) {
    return request({
      agent,
      method: wire.method,
      path: wire.path,
      headers: {
        host: this.endpoint.text.replace(/^https?:\/\//, ""),
        "user-agent": "arctic",
        ...bodyHeaders(wire.body),
        ...wire.headers,
      },
      ...(signal === undefined ? {} : { signal }),
    });
  }

  #sendOver(agent: Agent, wire: WireRequest): Promise<WireReply> {
    const { endpoint } = this;
    return new Promise((resolve, reject) => {
      let wasSent = false;
      const outgoing = this.#request(agent, wire, undefined);
      const cancel = systemClock.after(wire.timeoutMs, () => {
        fail(lateAfter(wire.timeoutMs));
        outgoing.destroy();
      });
      const fail = (reason: string) => {
        cancel();
        reject(new ConnectionError(endpoint.text, reason, wasSent));
      };
      outgoing.on("socket", () => {
        wasSent = true;
      });
      outgoing.on("error", (error) => {
        cancel();
        // These errors come from opening the connection, and need no wrapping.
        if (error instanceof TlsMismatchError || error instanceof ConnectionError) reject(error);
        else if (outgoing.reusedSocket) reject(new StaleConnectionError(endpoint.text, reasonOf(error), wasSent));
        else fail(reasonOf(error));
      });
      outgoing.on("response", (incoming) => {
        readText(incoming).then(
          (text) => {
            cancel();
            const { date, "x-arctic-seen": seen } = incoming.headers;
            resolve({ status: incoming.statusCode ?? 0, text, date, seen: seen?.toString() });
          },
          (error) => fail(reasonOf(error)),
        );
      });
      outgoing.end(wire.body);
    });
  }
}

/** A reused connection ended before the answer arrived. */
class StaleConnectionError extends ConnectionError {}

/** Node's agent accepts a socket by callback, so a connection can be checked before a request is written to it. */
class CheckedAgent extends Agent {
  readonly #open: (opened: Opened) => void;

  constructor(open: (opened: Opened) => void, options: AgentOptions) {
    super(options);
    this.#open = open;
  }

  override createConnection(_options: unknown, callback?: (error: Error | null, stream: Duplex) => void): undefined {
    this.#open((outcome) => {
      // Node's types require a stream besides the error, but Node ignores it.
      if (outcome instanceof Error) callback?.(outcome, new Duplex());
      else callback?.(null, outcome);
    });
    return undefined;
  }
}

async function readText(incoming: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of incoming as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > MAX_REPLY_BYTES) throw new Error("the reply is too large");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}

/** The body, chunk by chunk. Ends without an error if aborted. */
async function* chunksOf(
  incoming: IncomingMessage,
  endpoint: Endpoint,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, void, undefined> {
  const watch = () =>
    systemClock.after(SILENT_MS, () => incoming.destroy(new Error(`nothing was received for ${SILENT_MS / 1000} s`)));
  let cancel = watch();
  try {
    for await (const chunk of incoming) {
      cancel();
      cancel = watch();
      yield chunk as Uint8Array;
    }
  } catch (error) {
    if (signal?.aborted !== true) throw new ConnectionError(endpoint.text, reasonOf(error), true);
  } finally {
    cancel();
    incoming.destroy();
  }
}

function lateAfter(timeoutMs: number): string {
  return `no answer within ${timeoutMs} ms`;
}

function bodyHeaders(body: string | undefined): Record<string, string> {
  return body === undefined ? {} : { "content-length": String(Buffer.byteLength(body)) };
}
