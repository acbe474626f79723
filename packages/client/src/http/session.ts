/** Signs and sends the client's requests, and fails over between agents. */

import { type CustomerId, type Decider, isId, type PeerId, type SignedRecord } from "@arctic/core";
import type { ClusterIdentity } from "../schema/cluster.ts";
import type { Operation } from "../schema/common/operation.ts";
import { problemSchema } from "../schema/common/problem.ts";
import { type Token, tokenSchema } from "../schema/credential.ts";
import type { ClusterEvent } from "../schema/event.ts";
import type { LicenseReply } from "../schema/license.ts";
import { OPERATIONS, TOKEN_PATH } from "../schema/operations.ts";
import { STREAM_TTL_SECONDS } from "../signing/sign-token.ts";
import { type RequestToSign, Signer } from "../signing/signer.ts";
import { ConnectionPool, type WireReply } from "./connection.ts";
import { type Endpoint, parseEndpoint } from "./endpoint.ts";
import { ApiError, ConnectionError, TlsMismatchError } from "./error.ts";
import { eventsIn } from "./event-stream.ts";
import { firstListening, type Trust } from "./opening.ts";
import { RecentWrites } from "./recent-writes.ts";

/** How a client authenticates itself. Secrets and tokens go only to servers that `trust` accepts. */
export type ClientAuth =
  | { readonly type: "none" }
  | { readonly type: "token"; readonly token: string }
  /** Signs each request with the key that is derived from the secret. The secret is not sent, except by `token`. */
  | {
      readonly type: "credentials";
      readonly clientId: string;
      readonly clientSecret: string;
      /** Only for a peer that is on hold after a restore. It accepts a credential only with its recovery token. */
      readonly recoveryToken?: string;
    }
  | { readonly type: "recovery"; readonly token: string };

export interface ClientOptions {
  /**
   * `https://host:port` or `host:port` (TLS); `http://` on loopback only. Tried in order, starting with the endpoint
   * that last worked. An unresponsive host delays the others by 750 ms.
   */
  readonly endpoints: readonly string[];
  /** Required for endpoints over TLS. */
  readonly trust?: Trust;
  readonly auth?: ClientAuth;
  /** Relays every call except bootstrap and token to this peer (`X-Arctic-Peer`). */
  readonly peer?: PeerId;
  /** The time limit for a request, including opening its connection. 30 s by default. */
  readonly timeoutMs?: number;
  /** The time limit for any host to accept the connection. `timeoutMs` by default. */
  readonly acceptTimeoutMs?: number;
  /** Groups this client's changes into one history entry. See `createBatch`. */
  readonly batch?: string | undefined;
}

/** The variable parts of a request. */
export interface Parts {
  readonly params?: Readonly<Record<string, unknown>>;
  readonly query?: Readonly<Record<string, unknown>>;
  readonly body?: unknown;
  /** One or more decisions that the caller has signed. */
  readonly decision?: SignedRecord | readonly SignedRecord[] | undefined;
}

/** Headers that a client adds to each call. */
export interface CallHeaders {
  /** The peer that should answer, if it is not the peer that is called. */
  readonly peer: PeerId | undefined;
  /** Identifies a write, so that sending it again does not repeat it. */
  readonly idempotencyKey: string | undefined;
  readonly ifMatch?: string | undefined;
  readonly ifNoneMatch?: string | undefined;
}

/** Removes the white space around ids, secrets and tokens, because a file usually ends with a newline. */
function trimmed(auth: ClientAuth): ClientAuth {
  const fields = Object.entries(auth).map(([name, value]) => [name, typeof value === "string" ? value.trim() : value]);
  return Object.fromEntries(fields) as ClientAuth;
}

/** @throws TypeError for a malformed client id. */
function signerOf({ clientId, clientSecret }: Extract<ClientAuth, { type: "credentials" }>, batch?: string): Signer {
  if (!isId("cli", clientId)) throw new TypeError(`"${clientId}" is not a client id, such as cli_01KB…`);
  return new Signer(clientId, clientSecret, batch);
}

/** Sends signed requests to the first endpoint that answers. */
export class HttpSession {
  readonly #options: ClientOptions;
  readonly #timeoutMs: number;
  #connections: ConnectionPool[];
  #working: Endpoint | undefined;
  readonly #signer: Signer | undefined;
  readonly #recentWrites = new RecentWrites();
  #customerId: CustomerId | undefined;
  #closing = new AbortController();

  constructor(options: ClientOptions) {
    if (options.endpoints.length === 0) throw new TypeError("a client needs at least one endpoint");
    const auth = options.auth && trimmed(options.auth);
    this.#options = auth === undefined ? options : { ...options, auth };
    this.#timeoutMs = options.timeoutMs ?? 30_000;
    this.#signer = auth?.type === "credentials" ? signerOf(auth, options.batch) : undefined;
    this.#connections = options.endpoints.map(
      (text) => new ConnectionPool(parseEndpoint(text), options.trust, this.#timeoutMs),
    );
  }

  get currentEndpoint(): string {
    return this.#connections[0]?.endpoint.text ?? "";
  }

  async call(operation: Operation, parts: Parts, extra: CallHeaders): Promise<unknown> {
    const { status, text, endpoint } = await this.#attempt(operation, parts, extra);
    if (status !== operation.status) throw problemOf(endpoint, status, text);
    if (operation.reply === undefined) return undefined;
    const parsed = operation.reply.safeParse(jsonOf(endpoint, text));
    if (parsed.success) return parsed.data;
    const issue = parsed.error.issues[0];
    throw new ApiError(
      endpoint,
      status,
      "REPLY_MALFORMED",
      `the agent's reply has no valid ${issue?.path.join(".")}: ${issue?.message}`,
    );
  }

  /** Returns the readiness checks, even if the peer is not ready (503). A caller that the peer refuses gets no reasons. */
  async readiness(extra: CallHeaders) {
    const { getReady } = OPERATIONS;
    const signed = await this.#attempt(getReady, {}, extra);
    const isRefused = signed.status === 401 && extra.peer === undefined;
    const { status, text, endpoint } = isRefused ? await this.#send("GET", getReady.path, {}, undefined) : signed;
    if (status !== 200 && status !== 503) throw problemOf(endpoint, status, text);
    const parsed = OPERATIONS.getReady.reply.safeParse(jsonOf(endpoint, text));
    if (parsed.success) return parsed.data;
    throw problemOf(endpoint, status, text);
  }

  async text(path: string, extra: CallHeaders): Promise<string> {
    const { status, text, endpoint } = await this.#sendSigned("GET", path, undefined, extra);
    if (status !== 200) throw problemOf(endpoint, status, text);
    return text;
  }

  /** Sends the secret to the agent, and returns a token for any request within an hour. For tools that cannot sign. */
  async token(): Promise<Token> {
    const { clientId: client_id, clientSecret: client_secret } = this.credentials;
    const form = new URLSearchParams({ grant_type: "client_credentials", client_id, client_secret });
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const { status, text, endpoint } = await this.#send("POST", TOKEN_PATH, headers, form.toString(), true);
    if (status !== 200) throw problemOf(endpoint, status, text);
    const parsed = tokenSchema.safeParse(jsonOf(endpoint, text));
    if (parsed.success) return parsed.data;
    throw new ApiError(endpoint, status, "REPLY_MALFORMED", "the agent's token reply is malformed");
  }

  /** The peer at the endpoint that answers now. */
  async answeringPeer(): Promise<PeerId> {
    const identity = (await this.call(OPERATIONS.getIdentity, {}, NO_EXTRA)) as ClusterIdentity;
    return identity.peer_id;
  }

  /** Whether the caller has a secret, and therefore a signing key. */
  get canSign(): boolean {
    return this.#signer !== undefined;
  }

  get hasStandIn(): boolean {
    return this.#signer?.hasStandIn === true;
  }

  /** For the few requests that hand the secret to the agent. Throws a TypeError if the caller has none. */
  get credentials(): Extract<ClientAuth, { type: "credentials" }> {
    const { auth } = this.#options;
    if (auth?.type !== "credentials") throw new TypeError("this needs a client id and its secret");
    return auth;
  }

  /** Signs a decision with the caller's key. */
  async decision<T>(sign: (by: Decider) => T, extra: CallHeaders): Promise<T> {
    if (this.#signer === undefined) throw new TypeError("a decision needs a client id and its secret");
    if (this.#customerId === undefined) {
      const { license } = (await this.call(OPERATIONS.getLicense, {}, extra)) as LicenseReply;
      this.#customerId = license.customer_id as CustomerId;
    }
    return sign(this.#signer.decider(this.#customerId));
  }

  /** Aborts at the next `close`. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  close(): void {
    this.#closing.abort();
    this.#closing = new AbortController();
    for (const connection of this.#connections) connection.close();
  }

  /** Streams events, `opened` first. Ends after `closed`, or if aborted. */
  async *events(extra: CallHeaders, signal: AbortSignal | undefined): AsyncGenerator<ClusterEvent, void, undefined> {
    const { path } = OPERATIONS.getEvents;
    const [connection] = this.#connections;
    if (connection === undefined) throw new TypeError("a client needs at least one endpoint");
    const open = () => {
      const auth = this.#authHeaders({
        method: "GET",
        path,
        body: "",
        peer: undefined,
        ttlSeconds: STREAM_TTL_SECONDS,
      });
      const headers = { ...auth, ...headersOf(extra), accept: "text/event-stream" };
      const timeoutMs = this.#timeoutMs;
      return connection.stream(
        { method: "GET", path, headers, body: undefined, timeoutMs, isRepeatable: true },
        signal,
      );
    };
    const { endpoint } = connection;
    let stream = await open();
    for (let left = ADJUSTMENTS; left > 0 && stream.status === 401; left -= 1) {
      const text = await stream.text();
      if (!this.#adjust(stream.date, text)) throw problemOf(endpoint.text, stream.status, text);
      stream = await open();
    }
    if (stream.status !== 200) throw problemOf(endpoint.text, stream.status, await stream.text());
    for await (const event of eventsIn(stream.chunks)) {
      yield event;
      if (event.type === "closed") return;
    }
    if (signal?.aborted !== true) throw new ConnectionError(endpoint.text, "the event stream was cut off", true);
  }

  async #attempt(operation: Operation, parts: Parts, extra: CallHeaders) {
    if (operation.hasSecretBody && extra.peer !== undefined)
      throw new TypeError("a secret is not relayed: open a client for the endpoint of that peer");
    const isOpen = operation.access === "public" && extra.peer === undefined;
    const body = parts.body === undefined ? undefined : JSON.stringify(parts.body);
    const path = pathOf(operation, parts);
    if (isOpen) return this.#send(operation.method, path, jsonHeader(body), body);
    // If a request concerns the answering peer without naming it, bind the token to that peer.
    const peer = operation.isAboutItself === true ? (extra.peer ?? (await this.answeringPeer())) : extra.peer;
    // A load balancer may hand the request to another agent, which then has to relay it. Only signed requests are
    // relayed, and a request for a dashboard link contains the secret.
    const isRelayable = this.canSign && operation !== OPERATIONS.createDashboardLink && !operation.hasSecretBody;
    const headers = isRelayable ? { ...extra, peer } : extra;
    return this.#sendSigned(operation.method, path, body, headers, { peer, decision: parts.decision });
  }

  /** Signs and sends the request. If the agent's clock differs from ours, signs and sends it again by the agent's clock. */
  async #sendSigned(
    method: string,
    path: string,
    body: string | undefined,
    extra: CallHeaders,
    { peer = extra.peer, decision }: { peer?: PeerId | undefined; decision?: Parts["decision"] } = {},
  ) {
    const send = () => {
      const signed = { method, path, body: body ?? "", peer, id: extra.idempotencyKey };
      const headers = { ...this.#authHeaders(signed), ...headersOf(extra), ...this.#recentWrites.headers() };
      Object.assign(headers, jsonHeader(body));
      if (decision !== undefined)
        headers["x-arctic-decision"] = [decision]
          .flat()
          .map((one) => Buffer.from(JSON.stringify(one)).toString("base64url"))
          .join(",");
      return this.#send(method, path, headers, body);
    };
    let reply = await send();
    for (let left = ADJUSTMENTS; left > 0 && reply.status === 401 && this.#adjust(reply.date, reply.text); left -= 1)
      reply = await send();
    this.#recentWrites.add(reply.seen);
    return reply;
  }

  /** Adjusts the signer after the agent has refused its signature. Returns true if a retry may succeed. */
  #adjust(date: string | undefined, text: string): boolean {
    const { details } = problemOf(this.currentEndpoint, 401, text);
    return this.#signer !== undefined && (this.#signer.adjustToUpgrade(details) || this.#signer.adjustClock(date));
  }

  #authHeaders(request: RequestToSign): Record<string, string> {
    const auth = this.#options.auth ?? { type: "none" };
    switch (auth.type) {
      case "none":
        return {};
      case "token":
        return { authorization: `Bearer ${auth.token}` };
      case "recovery":
        return { "x-arctic-recovery": auth.token };
      case "credentials":
        return {
          authorization: `Bearer ${this.#signer?.tokenFor(request)}`,
          ...(auth.recoveryToken !== undefined && { "x-arctic-recovery": auth.recoveryToken }),
        };
    }
  }

  async #send(
    method: string,
    path: string,
    headers: Record<string, string>,
    body: string | undefined,
    isSafe = method === "GET",
  ) {
    const failures: (ConnectionError | TlsMismatchError)[] = [];
    const left = new Map(this.#connections.map((connection) => [connection.endpoint, connection]));
    let internal: (WireReply & { endpoint: string }) | undefined;
    for (
      let next = await this.#takeNext(left, failures);
      next !== undefined;
      next = await this.#takeNext(left, failures)
    ) {
      const connection = next;
      try {
        const wire = { method, path, headers, body, timeoutMs: this.#timeoutMs, isRepeatable: isSafe };
        const reply = { ...(await connection.send(wire)), endpoint: connection.endpoint.text };
        // An internal-only peer refuses before it reads the request, so it is safe to try the next endpoint.
        if (reply.status === 403 && !("x-arctic-peer" in headers) && isInternal(reply)) {
          internal = reply;
          continue;
        }
        this.#connections = [connection, ...this.#connections.filter((other) => other !== connection)];
        this.#working = connection.endpoint;
        return reply;
      } catch (error) {
        if (!(error instanceof ConnectionError || error instanceof TlsMismatchError)) throw error;
        failures.push(error);
        if (error instanceof ConnectionError && error.wasSent && !isSafe) throw error;
      }
    }
    if (internal !== undefined) return internal;
    throw summaryOf(failures);
  }

  /** Removes and returns the pool to try next: the pool that last worked, or else the first whose host answers. */
  async #takeNext(left: Map<Endpoint, ConnectionPool>, failures: Error[]): Promise<ConnectionPool | undefined> {
    const [first, ...others] = left.keys();
    if (first === undefined) return undefined;
    const { acceptTimeoutMs } = this.#options;
    const isSettled = first === this.#working || (others.length === 0 && acceptTimeoutMs === undefined);
    const found = isSettled ? first : await firstListening([first, ...others], this.#timeoutMs, acceptTimeoutMs);
    if (Array.isArray(found)) return void failures.push(...found);
    const connection = left.get(found);
    left.delete(found);
    return connection;
  }
}

/** A signer may need two adjustments: first to an upgraded credential, and then to the agent's clock. */
const ADJUSTMENTS = 2;

const NO_EXTRA: CallHeaders = { peer: undefined, idempotencyKey: undefined };

const isInternal = ({ status, text }: WireReply): boolean => problemOf("", status, text).code === "API_INTERNAL_ONLY";

function jsonHeader(body: string | undefined): Record<string, string> {
  return body === undefined ? {} : { "content-type": "application/json" };
}

function headersOf({ peer, idempotencyKey, ifMatch, ifNoneMatch }: CallHeaders): Record<string, string> {
  return {
    ...(peer === undefined ? {} : { "x-arctic-peer": peer }),
    ...(idempotencyKey === undefined ? {} : { "idempotency-key": idempotencyKey }),
    ...(ifMatch === undefined ? {} : { "if-match": ifMatch }),
    ...(ifNoneMatch === undefined ? {} : { "if-none-match": ifNoneMatch }),
  };
}

/** Combines the failures of all endpoints into one error. A wrong certificate matters more than a missing answer. */
function summaryOf(failures: readonly (ConnectionError | TlsMismatchError)[]): Error {
  const mismatch = failures.find((failure) => failure instanceof TlsMismatchError);
  const [first] = failures;
  if (mismatch !== undefined) return mismatch;
  if (first === undefined) return new Error("no endpoint was tried");
  if (failures.length === 1) return first;
  const rest = failures.slice(1).map((failure) => failure.message);
  return new ConnectionError(first.endpoint, [(first as ConnectionError).reason, ...rest].join("; "), false);
}

/** The path with its parameters and query. Throws a TypeError if a parameter is missing. */
function pathOf(operation: Pick<Operation, "path">, parts: Parts): string {
  const path = operation.path.replace(/\{(\w+)\}/g, (_, name: string) => {
    const value = parts.params?.[name];
    if (value === undefined || value === "") throw new TypeError(`${operation.path} needs ${name}`);
    return encodeURIComponent(String(value));
  });
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parts.query ?? {}))
    if (value !== undefined) query.set(name, String(value));
  return query.size === 0 ? path : `${path}?${query}`;
}

/** Parses the refusal in a reply. The reply may also come from a server that is not an agent. */
function problemOf(endpoint: string, status: number, text: string): ApiError {
  try {
    const parsed = problemSchema.safeParse(JSON.parse(text));
    if (parsed.success) {
      const { error, code, details, error_description } = parsed.data;
      const message = typeof error_description === "string" ? error_description : error;
      return new ApiError(endpoint, status, code, message, details);
    }
  } catch {
    // Not JSON: reported below.
  }
  return new ApiError(
    endpoint,
    status,
    "REPLY_MALFORMED",
    `${endpoint} answered ${status} without an Arctic error body; is it an agent?`,
  );
}

/** Parses the body of a reply. Throws ApiError if it is not JSON. */
function jsonOf(endpoint: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new ApiError(endpoint, 200, "REPLY_MALFORMED", `${endpoint} did not answer with JSON; is it an agent?`);
  }
}
