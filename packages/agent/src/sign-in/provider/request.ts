/** Makes all requests to OpenID Connect providers. It uses Node's HTTP client, which needs less CPU than `fetch`. */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { isLoopbackUrl, ProxyFailure, sendRequest } from "../../base/transport/outgoing-http.ts";
import { ProviderFailure } from "./failure.ts";

/** The options of `fetch` that `openid-client` and `jose` use. */
interface Outgoing {
  readonly method: string;
  readonly headers: Headers | Record<string, string>;
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
}

export type BodyListener = (body: Buffer) => void;

const MAX_REPLY_BYTES = 1024 * 1024;
/** The pause after "too many requests" without a time, and the longest pause. */
const RETRY_AFTER_MS = { unnamed: 60_000, most: 3_600_000 } as const;

/**
 * Like `fetch`, but follows no redirects. Rejects with ProviderFailure if the provider is unreachable or overloaded.
 * @param onBody gets the body of a reply with status 200
 */
export async function requestProvider(address: string, outgoing: Outgoing, onBody?: BodyListener): Promise<Response> {
  const url = new URL(address);
  if (!isProtected(url)) throw new ProviderFailure({ cause: "insecure" });
  try {
    return await responseFrom(await send(url, outgoing), onBody);
  } catch (error) {
    if (error instanceof ProviderFailure) throw error;
    if (error instanceof ProxyFailure)
      throw new ProviderFailure({ cause: "unreachable", error: `the proxy in HTTPS_PROXY failed: ${error.message}` });
    const code = outgoing.signal?.aborted ? "timed out" : ((error as NodeJS.ErrnoException).code ?? "no reply");
    const cause = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/.test(code) ? "certificate_untrusted" : "unreachable";
    throw new ProviderFailure({ cause, error: code });
  }
}

/** True if a request to this address cannot be read on its way. */
export function isProtected(url: URL): boolean {
  return url.protocol === "https:" || isLoopbackUrl(url);
}

function send(url: URL, { method, headers, body, signal }: Outgoing): Promise<IncomingMessage> {
  return sendRequest(url, {
    method,
    headers: headers instanceof Headers ? Object.fromEntries(headers) : headers,
    body: body === undefined || body === null ? undefined : String(body),
    signal,
  });
}

async function responseFrom(reply: IncomingMessage, onBody: BodyListener | undefined): Promise<Response> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of reply as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > MAX_REPLY_BYTES) throw new ProviderFailure({ cause: "reply_invalid", error: "larger than 1 MB" });
    chunks.push(chunk);
  }
  const { statusCode: status = 500, headers } = reply;
  if (status >= 500 || status === 429) {
    const failure = new ProviderFailure({ cause: "unreachable", error: `HTTP ${status}` });
    failure.retryAfterMs = retryAfterMsIn(headers) ?? (status === 429 ? RETRY_AFTER_MS.unnamed : undefined);
    throw failure;
  }
  const body = Buffer.concat(chunks);
  if (status === 200) onBody?.(body);
  // Without `WWW-Authenticate`, openid-client reports the error code in the body.
  const kept = { "content-type": headers["content-type"] ?? "" };
  return new Response(size === 0 ? null : body, { status, headers: kept });
}

/** RFC 9110 section 10.2.3: seconds, or a date by the provider's clock. */
function retryAfterMsIn({ "retry-after": text = "", date = "" }: IncomingHttpHeaders): number | undefined {
  const ms = /^\d+$/.test(text) ? 1000 * Number(text) : Date.parse(text) - Date.parse(date);
  return Number.isNaN(ms) ? undefined : Math.min(RETRY_AFTER_MS.most, Math.max(0, ms));
}
