import type { ServerResponse } from "node:http";
import type { ClusterEvent } from "@arctic/client/schema";
import { Refusal } from "@arctic/controlplane/agent";
import { includesScope, type Scope } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Caller, TokenVerifier } from "../access/token.ts";
import { refusalFromError } from "../http/refusals.ts";
import type { ApiContext } from "../resources/context.ts";
import { EventPublisher } from "./event-publisher.ts";

/** The reader of an event stream. */
export interface EventReader {
  readonly context: ApiContext;
  readonly peer: LocalPeer;
  readonly caller: Caller | undefined;
  /** The reader's token. Absent if it used the recovery token. */
  readonly bearer: string | undefined;
  readonly tokens: TokenVerifier;
}

const HEADERS = { "content-type": "text/event-stream", "cache-control": "no-store", "x-accel-buffering": "no" };
const MAX_STREAMS = 32;
/** A reader with more unread bytes than this is disconnected. */
const QUEUE_BYTES = 1024 * 1024;
const HEARTBEAT_EVERY_MS = 15_000;
const HEARTBEAT = Buffer.from(": heartbeat\n\n");

/** The open streams of server-sent events (WHATWG HTML, section 9.2). Past events are not kept. */
export class EventStreams {
  readonly #publisher = new EventPublisher();
  #open = 0;

  /** Writes events to the response until the reader leaves or the stream ends. Throws Refusal if too many streams are open. */
  open(reader: EventReader, response: ServerResponse): void {
    if (this.#open >= MAX_STREAMS)
      throw new Refusal("RATE_LIMITED", `${MAX_STREAMS} event streams are already open here: close one`);
    const { method, socket } = response.req;
    response.writeHead(200, HEADERS);
    // The reader may have left while its token was checked.
    if (method === "HEAD" || socket.destroyed) response.end();
    else this.#start(reader, response);
  }

  #start(reader: EventReader, response: ServerResponse): void {
    const { peer } = reader;
    const { socket } = response.req;
    const { clock, log } = reader.context;
    const scopes = reader.caller?.scopes ?? [];
    this.#open += 1;
    let isOpen = true;
    const end = () => {
      if (!isOpen) return;
      isOpen = false;
      this.#open -= 1;
      socket.off("close", end);
      cancelHeartbeat();
      unsubscribe();
    };
    const write = (chunk: Uint8Array) => {
      if (!isOpen) return;
      if (response.writableLength + chunk.length <= QUEUE_BYTES) return void response.write(chunk);
      log.warn("events.slow_reader_cut", { by: reader.caller?.clientId, queue_bytes: QUEUE_BYTES });
      end();
      socket.destroy();
    };
    const close = (reason: ClusterEvent) => {
      write(encode(reason));
      if (!isOpen) return;
      end();
      response.end();
    };
    const revalidate = () => {
      refusalOf(reader).then((problem) => {
        if (problem !== undefined) close({ type: "closed", code: problem.code, error: problem.message });
      });
    };
    const cancelHeartbeat = clock.every(HEARTBEAT_EVERY_MS, () => {
      write(HEARTBEAT);
      revalidate();
    });
    const unsubscribe = this.#publisher.subscribe(peer, (event) => {
      if (event.type === "closed") return close(event);
      if (isFor(event, scopes)) write(encode(event));
      if (event.type === "record" && CAN_END_TOKENS.has(event.record.kind)) revalidate();
    });
    socket.once("close", end);
    write(encode(this.#publisher.opening(peer, clock.now())));
  }
}

/** Returns the reason why a reader's token is no longer accepted, or `undefined` if it is still valid. */
async function refusalOf({ peer, bearer, tokens, context }: EventReader): Promise<Refusal | undefined> {
  if (bearer === undefined) return undefined;
  try {
    const caller = await tokens.verify(peer, bearer, context.clock.now());
    return includesScope(caller.scopes, "peers.read")
      ? undefined
      : new Refusal("FORBIDDEN", "the credential no longer has the scope peers.read");
  } catch (error) {
    return refusalFromError(error) ?? new Refusal("INTERNAL", "the token could not be checked");
  }
}

/** The kinds of records that can revoke a client or replace its key. */
const CAN_END_TOKENS: ReadonlySet<string> = new Set(["revocation", "rotation"]);

const SCOPE_BY_KIND: Readonly<Record<string, Scope>> = {
  service: "services.read",
  policy: "access.read",
  credential: "credentials.read",
  rotation: "credentials.read",
};

function isFor(event: ClusterEvent, scopes: readonly Scope[]): boolean {
  switch (event.type) {
    case "record":
      return includesScope(scopes, SCOPE_BY_KIND[event.record.kind] ?? "peers.read");
    case "record_dropped":
      return includesScope(scopes, SCOPE_BY_KIND[event.kind] ?? "peers.read");
    case "service_state":
      return includesScope(scopes, "services.read");
    case "opened":
    case "peer_state":
    case "license":
    case "cluster":
    case "closed":
      return true;
  }
}

function encode(event: ClusterEvent): Uint8Array {
  return Buffer.from(`event: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`);
}
