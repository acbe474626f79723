import type { IncomingMessage, ServerResponse } from "node:http";
import { TLSSocket } from "node:tls";
import { Refusal } from "@arctic/controlplane/agent";
import { LIMITS, type PeerId, parseJson } from "@arctic/core";
import type * as z from "zod";
import { isLoopback, plainAddress } from "../../base/transport/address.ts";
import { DECISION_HEADER } from "../access/decision.ts";
import { JSON_TYPE, type RequestHeaders, type RequestOrigin } from "../http/message.ts";
import { refusalFromIssues } from "../http/refusals.ts";
import { markProven } from "../http/server.ts";
import type { RelayedRequest } from "../relaying/relay.ts";
import { SEEN_HEADER } from "../relaying/seen-records.ts";
import type { Route } from "./router.ts";

/** A request that arrived over HTTP, or over a member's link. */
export interface IncomingRequest {
  readonly method: string;
  /** Excludes the query. */
  readonly path: string;
  /** The query with its question mark, or an empty string. */
  readonly search: string;
  readonly headers: RequestHeaders;
  readonly origin: RequestOrigin;
  readonly isTls: boolean;
  /** `https://host:port` as the caller wrote it. */
  readonly baseUrl: string;
  /** Call it at most once. Throws Refusal if the body is too long or incomplete. The default limit is 1 MiB. */
  readBody(maxBytes?: number): Promise<Uint8Array>;
  /** Marks the connection as authenticated by a valid token. */
  markProven(): void;
  /** Event streams write to the response directly. Absent if the request was relayed. */
  readonly response: ServerResponse | undefined;
}

/** Wraps an HTTP request. The body is read on demand, so an early refusal costs little. */
export function incomingFromHttp(message: IncomingMessage, response: ServerResponse): IncomingRequest {
  const { socket, headers } = message;
  // RFC 9112 section 3.2.2: the target can be a whole URL, whose host then replaces the header.
  const [, authority, target = ""] = /^(?:https?:\/\/([^/?]+))?(.*)$/is.exec(message.url ?? "/") ?? [];
  if (authority !== undefined) headers.host = authority;
  const { path, search } = partsOf(target);
  const isTls = socket instanceof TLSSocket;
  const isTlsAtProxy =
    /^https\b/i.test(textOf(headers["x-forwarded-proto"]) ?? "") || /\bproto="?https\b/i.test(headers.forwarded ?? "");
  return {
    method: message.method ?? "GET",
    path,
    search,
    headers: { get: (name) => textOf(headers[name]) },
    origin: originOf(message),
    isTls,
    baseUrl: `${isTls || isTlsAtProxy ? "https" : "http"}://${headers.host ?? "localhost"}`,
    readBody: (maxBytes = MAX_BODY_BYTES) => bodyOf(message, maxBytes),
    markProven: () => markProven(socket),
    response,
  };
}

/** Wraps a request that a member relays. */
export function incomingFromRelay(from: PeerId, request: RelayedRequest): IncomingRequest {
  const { id, method, token, decision, seen, body, hops, if_match, if_none_match } = request;
  const headers = new Map([
    ["authorization", `Bearer ${token}`],
    ["idempotency-key", id],
  ]);
  if (body !== undefined) headers.set("content-type", JSON_TYPE);
  if (decision !== undefined) headers.set(DECISION_HEADER, decision);
  if (seen !== undefined) headers.set(SEEN_HEADER, seen);
  if (if_match !== undefined) headers.set("if-match", if_match);
  if (if_none_match !== undefined) headers.set("if-none-match", if_none_match);
  return {
    method,
    ...partsOf(request.path),
    headers: { get: (name) => headers.get(name) ?? null },
    origin: { type: "relay", from, hops },
    isTls: false,
    baseUrl: "http://relay.invalid",
    readBody: async () => bytesOfText(body ?? ""),
    markProven: () => undefined,
    response: undefined,
  };
}

/** The query's parameters. A repeated parameter becomes a list, which the schemas refuse. */
function queryOf({ search }: IncomingRequest): Readonly<Record<string, string | string[]>> {
  const valuesByName = Map.groupBy(new URLSearchParams(search), ([name]) => name);
  return Object.fromEntries(
    [...valuesByName].map(([name, pairs]) => [name, oneOrAll(pairs.map(([, value]) => value))]),
  );
}

function oneOrAll(values: readonly string[]): string | string[] {
  const [first, ...more] = values;
  return first === undefined || more.length > 0 ? [...values] : first;
}

function partsOf(url: string): { readonly path: string; readonly search: string } {
  const at = url.indexOf("?");
  return at < 0 ? { path: url, search: "" } : { path: url.slice(0, at), search: url.slice(at) };
}

function textOf(value: string | string[] | undefined): string | null {
  return value === undefined ? null : String(value);
}

/** Headers that reveal a proxy (RFC 9110 section 7.6.3, RFC 7239, and common non-standard headers). */
const PROXY_HEADER = /^(via|forwarded|x-forwarded-.*|x-(real|client)-ip|(cf-connecting|true-client)-ip)$/;

function originOf({ socket, headers }: IncomingMessage): RequestOrigin {
  const remoteAddress = plainAddress(socket.remoteAddress ?? "");
  const isForwarded = Object.keys(headers).some((name) => PROXY_HEADER.test(name));
  return { type: "http", remoteAddress, isLoopback: isLoopback(remoteAddress) && !isForwarded };
}

const MAX_BODY_BYTES = LIMITS.frameBytes;

/** Reads the request's body. Rejects with Refusal if it is too long or incomplete. */
function bodyOf(message: IncomingMessage, maxBytes: number): Promise<Uint8Array> {
  const { "content-length": declared, "transfer-encoding": encoding } = message.headers;
  if (declared === undefined && encoding === undefined) return NO_BODY;
  if (Number(declared ?? 0) > maxBytes) return Promise.reject(tooLarge(maxBytes));
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let length = 0;
    const onData = (chunk: Buffer) => {
      chunks.push(chunk);
      length += chunk.length;
      if (length <= maxBytes) return;
      message.off("data", onData);
      message.pause();
      reject(tooLarge(maxBytes));
    };
    message.on("data", onData);
    message.once("end", () => resolve(new Uint8Array(Buffer.concat(chunks))));
    for (const ending of ["close", "error"])
      message.once(ending, () => reject(new Refusal("INVALID_REQUEST", "the body is incomplete")));
  });
}

/** Encodes a body that arrived as text. Throws Refusal if it is longer than `bodyOf` allows. */
function bytesOfText(text: string): Uint8Array {
  const bytes = Buffer.from(text, "utf8");
  if (bytes.length > MAX_BODY_BYTES) throw tooLarge(MAX_BODY_BYTES);
  return bytes;
}

const NO_BODY = Promise.resolve(new Uint8Array());

function tooLarge(maxBytes: number): Refusal {
  return new Refusal("TOO_LARGE", `the body is larger than ${maxBytes / 2 ** 20} MiB`);
}

/** Parses a request with its operation's schemas. Throws a Refusal that names the invalid field. */
export function parseParts(route: Route, incoming: IncomingRequest, bytes: Uint8Array) {
  const { operation } = route;
  const params = checked("path", operation.params, route.params);
  const query = checked("query", operation.query, queryOf(incoming));
  if (operation.body === undefined) {
    if (bytes.length > 0) throw new Refusal("INVALID_REQUEST", "this request takes no body");
    return { params, query, body: undefined };
  }
  if (bytes.length > 0) checkJson(incoming.headers.get("content-type") ?? "");
  return { params, query, body: checked("body", operation.body, bytes.length === 0 ? {} : jsonFrom(bytes)) };
}

export function isJsonType(contentType: string): boolean {
  return /^application\/json\s*(;|$)/i.test(contentType);
}

/** Throws Refusal if the content type is not JSON. */
export function checkJson(contentType: string): void {
  if (isJsonType(contentType)) return;
  throw new Refusal("INVALID_REQUEST", "the body has to be JSON: send Content-Type: application/json");
}

function checked(where: string, schema: z.ZodType, value: unknown): unknown {
  const parsed = schema.safeParse(value, { reportInput: true });
  if (!parsed.success) throw refusalFromIssues(where, parsed.error);
  return parsed.data;
}

/**
 * Matches a string, or the `.0` that Python and others append to a whole number. Does not match `1.000`, which may mean
 * 1000.
 */
const STRING_OR_POINT_ZERO = /("[^"\\]*(?:\\.[^"\\]*)*"?)|(?<=\d)\.0(?![\deE])/gs;

/**
 * Parses strict JSON, which may have a byte order mark and numbers such as `100.0`. `JSON.parse` would read `1.000` as 1,
 * and drop the first of two equal keys. Throws Refusal.
 */
export function jsonFrom(bytes: Uint8Array): unknown {
  try {
    return parseJson(new TextDecoder("utf-8", { fatal: true }).decode(bytes).replace(STRING_OR_POINT_ZERO, "$1"));
  } catch (error) {
    throw new Refusal("INVALID_REQUEST", error instanceof Error ? error.message.slice(0, 200) : "the body is not JSON");
  }
}
