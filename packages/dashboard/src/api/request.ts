/** A request that the agent refused, or that did not reach it (status 0). */
export class RequestError extends Error {
  override readonly name = "RequestError";
  readonly status: number;
  readonly code: string;
  /** Validation errors for the fields of the body. A path looks like `body.routes.0.dest_cidr`. */
  readonly issues: readonly { readonly path: string; readonly message: string }[];
  /** All details of the agent's refusal. */
  details?: Readonly<Record<string, unknown>>;

  constructor(status: number, code: string, message: string, issues: RequestError["issues"] = []) {
    super(message);
    this.status = status;
    this.code = code;
    this.issues = issues;
  }

  /**
   * Returns the error for a body field, such as `routes.0.dest_cidr`, or for one of its items if the field is a list.
   */
  problemOf(field: string): string | undefined {
    return this.issues.find(({ path }) => path === `body.${field}` || path.replace(/\.\d+$/, "") === `body.${field}`)
      ?.message;
  }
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

/** Calls the agent's API as the operator who is signed in. Throws RequestError. */
export async function request<T>(method: string, path: string, { body, peer, headers }: Options = {}): Promise<T> {
  const response = await send(path, {
    method,
    headers: {
      ...MARKER,
      ...headers,
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...(peer === undefined ? {} : { "x-arctic-peer": peer }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  return response.status === 204 ? (undefined as T) : ((await response.json()) as T);
}

/** Reads all pages of a list, and returns the items in `field`. Throws RequestError. */
export async function readPages<T>(path: string, field: string): Promise<T[]> {
  const items: T[] = [];
  let cursor: string | undefined;
  do {
    const query: string =
      cursor === undefined ? "" : `${path.includes("?") ? "&" : "?"}cursor=${encodeURIComponent(cursor)}`;
    const page = await request<Record<string, T[]> & { next_cursor?: string }>("GET", path + query);
    items.push(...(page[field] ?? []));
    cursor = page.next_cursor;
  } while (cursor !== undefined);
  return items;
}

/** Yields the agent's events as they arrive, until the stream ends. Throws RequestError. */
export async function* events<T>(signal: AbortSignal): AsyncGenerator<T, void, undefined> {
  const response = await send("/v1/events", { headers: MARKER, signal });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let next = await reader?.read(); next !== undefined && !next.done; next = await reader?.read()) {
    const blocks = (rest + next.value).split("\n\n");
    rest = blocks.pop() ?? "";
    for (const block of blocks) {
      const data = /^data: (.*)$/m.exec(block)?.[1];
      if (data !== undefined) yield JSON.parse(data) as T;
    }
  }
}

async function send(path: string, init: RequestInit): Promise<Response> {
  let response: Response;
  try {
    response = await fetch(path, { ...init, credentials: "same-origin", cache: "no-store" });
  } catch {
    throw new RequestError(0, "CONNECTION", "The agent does not answer.");
  }
  if (response.ok) return response;
  const { error, code, details } = await response.json().catch(() => ({}));
  const refusal = new RequestError(response.status, code ?? "", error ?? response.statusText, details?.issues);
  refusal.details = details;
  throw refusal;
}
