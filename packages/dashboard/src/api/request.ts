import type { ClusterEvent } from "@arctic/client";
import { createEventReader } from "@arctic/client/portable";
import type { ReplyAt } from "./replies.ts";

/** A mistake in one field of a request or a form. */
export interface Issue {
  /** A field of the request's body or query, such as `routes.0.dest_cidr`, or the label of a form's field. */
  readonly path: string;
  readonly message: string;
}

/** A request that the agent refused, or that did not reach it (status 0). */
export class RequestError extends Error {
  override readonly name = "RequestError";
  readonly status: number;
  readonly code: string;
  readonly issues: readonly Issue[];
  /** All details of the agent's refusal. */
  readonly details: Readonly<Record<string, unknown>>;

  constructor(status: number, code: string, message: string, details: { readonly issues?: readonly Issue[] } = {}) {
    super(message);
    this.status = status;
    this.code = code;
    this.details = details;
    this.issues = (details.issues ?? []).map((issue) => ({ ...issue, path: issue.path.replace(PATH_PREFIX, "") }));
  }
}

const PATH_PREFIX = /^(body|query)\.(changes\.\d+\.(value\.)?)?/;

/** Returns the error for a mistake that the page finds itself. */
export function mistakeAt(path: string, message: string): RequestError {
  return new RequestError(0, "INVALID_REQUEST", message, { issues: [{ path, message }] });
}

interface Options {
  readonly body?: object;
  /** The peer that should answer. The agent relays the request to it. */
  readonly peer?: string | undefined;
  /** Additional headers, such as `if-match`. */
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Returns the precondition header for a write: the item must still have this ETag or, without an ETag, must not exist.
 */
export function unchangedSince(etag: string | undefined): Record<string, string> {
  return etag === undefined ? { "if-none-match": "*" } : { "if-match": etag };
}

/**
 * CSRF protection: pages from other sites cannot send this header, and the agent accepts the session cookie only with
 * it.
 */
const MARKER = { "x-arctic-dashboard": "1" };

/** A request that hangs would otherwise hold back all later polls of its data. */
const REQUEST_LIMIT_MS = 40_000;

/** Calls the agent's API as the operator who is signed in. Throws RequestError. */
export async function request<Method extends string, Path extends string>(
  method: Method,
  path: Path,
  { body, peer, headers }: Options = {},
): Promise<ReplyAt<Method, Path>> {
  const response = await send(path, {
    method,
    headers: {
      ...MARKER,
      ...headers,
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...(peer === undefined ? {} : { "x-arctic-peer": peer }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(REQUEST_LIMIT_MS),
  });
  return (response.status === 204 ? undefined : await response.json().catch(throwSilence)) as ReplyAt<Method, Path>;
}

/** Reads all pages of a list, and returns the items in `field`. Throws RequestError. */
export async function readPages<Path extends string, Field extends keyof ReplyAt<"GET", Path> & string>(
  path: Path,
  field: Field,
): Promise<ReplyAt<"GET", Path>[Field]> {
  const items: unknown[] = [];
  let cursor: string | undefined;
  do {
    const query: string =
      cursor === undefined ? "" : `${path.includes("?") ? "&" : "?"}cursor=${encodeURIComponent(cursor)}`;
    const page: Record<string, unknown[]> & { next_cursor?: string } = await request("GET", path + query);
    items.push(...(page[field] ?? []));
    cursor = page.next_cursor;
  } while (cursor !== undefined);
  return items as ReplyAt<"GET", Path>[Field];
}

/** Yields the agent's events as they arrive, until the stream ends. Throws RequestError. */
export async function* events(signal: AbortSignal): AsyncGenerator<ClusterEvent, void, undefined> {
  const response = await send("/v1/events", { headers: MARKER, signal });
  const reader = response.body?.getReader();
  const read = createEventReader();
  for (let next = await reader?.read(); next !== undefined && !next.done; next = await reader?.read()) {
    for (const data of read(next.value)) yield JSON.parse(data);
  }
}

async function send(path: string, init: RequestInit): Promise<Response> {
  const response = await fetch(path, { ...init, credentials: "same-origin", cache: "no-store" }).catch(throwSilence);
  if (response.ok) return response;
  const { error, code, details } = await response.json().catch(() => ({}));
  throw new RequestError(response.status, code ?? "", error ?? response.statusText, details);
}

function throwSilence(): never {
  throw new RequestError(0, "CONNECTION", "The agent is not responding.");
}
