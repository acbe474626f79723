/** Reads the page's requests, and builds its replies. */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { PAGE_REFUSALS, type PageRefusalCode } from "@arctic/client/internal";
import { plainAddress } from "../../base/transport/address.ts";
import { SignInRefusal } from "../refusal.ts";

export interface Reply {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

/** Every reply has these headers. The page's files replace the policy with their own. */
export const BASE_HEADERS = {
  "cache-control": "no-store",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

const MAX_BODY_BYTES = 1_024;

/** The other refusals have the status 400. */
const STATUS_BY_CODE: Partial<Record<PageRefusalCode, number>> = {
  signed_out: 401,
  blocked: 403,
  lease_ended: 403,
  request_forged: 403,
  device_unknown: 404,
  not_found: 404,
  label_taken: 409,
  key_taken: 409,
  device_limit: 409,
  device_unusable: 409,
  gateway_full: 409,
  request_too_large: 413,
  too_many_requests: 429,
  gateway_unavailable: 503,
};

export function json(status: number, body: object): Reply {
  return { status, headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
}

export function redirect(location: string, cookie?: string): Reply {
  return { status: 303, headers: { location, ...(cookie !== undefined && { "set-cookie": cookie }) } };
}

/** The page's script gets JSON. A person who has opened the address in a browser gets the sentence alone. */
export function refusalReply(code: PageRefusalCode, { headers }: IncomingMessage): Reply {
  const status = STATUS_BY_CODE[code] ?? 400;
  const message = PAGE_REFUSALS[code];
  const reply = headers.accept?.includes("text/html")
    ? { status, headers: { "content-type": "text/plain; charset=utf-8" }, body: `${message}\n` }
    : json(status, { code, message });
  return { ...reply, headers: { ...reply.headers, ...(status === 429 && { "retry-after": "60" }) } };
}

/** Returns the visitor's address. A reverse proxy appends it to `X-Forwarded-For`, and the visitor chooses the earlier entries. */
export function addressOf({ headers, socket }: IncomingMessage, isBehindProxy: boolean): string {
  const last = isBehindProxy ? (String(headers["x-forwarded-for"]).split(",").at(-1)?.trim() ?? "") : "";
  const forwarded = last.replace(/^\[(.*)\](:\d+)?$|^([\d.]+):\d+$/, "$1$3");
  return plainAddress(isIP(forwarded) === 0 ? (socket.remoteAddress ?? "") : forwarded);
}

/** Throws SignInRefusal if the request announces a body that no route needs. */
export function checkSize({ headers }: IncomingMessage): void {
  if (Number(headers["content-length"] ?? 0) > MAX_BODY_BYTES) throw tooLarge();
}

/** Returns the JSON object in the body. An empty body counts as an empty object. Throws SignInRefusal. */
export async function readObject(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > MAX_BODY_BYTES) throw tooLarge();
  }
  try {
    return { ...JSON.parse(bytes.toString() || "{}") };
  } catch {
    throw new SignInRefusal("request_invalid", "the body is not JSON");
  }
}

function tooLarge(): SignInRefusal {
  return new SignInRefusal("request_too_large", `the body has more than ${MAX_BODY_BYTES} bytes`);
}

/** A cookie that only the page's server can read. */
export class Cookie {
  readonly #name: string;
  readonly #attributes: string;

  /** @param sameSite `Lax` if the cookie must arrive with the provider's redirect */
  constructor(name: string, page: URL, sameSite: "Lax" | "Strict") {
    const isSecure = page.protocol === "https:";
    // Browsers accept a cookie with the prefix `__Host-` from no other host of the domain, but only for the root path.
    const prefix = page.pathname === "/" ? "__Host-" : "__Secure-";
    this.#name = isSecure ? prefix + name : name;
    this.#attributes = `Path=${page.pathname}; HttpOnly; SameSite=${sameSite}${isSecure ? "; Secure" : ""}`;
  }

  /** Returns the value, if it has the form of a random token. */
  read({ headers }: IncomingMessage): string | undefined {
    const pairs = (headers.cookie ?? "").split(";").map((pair) => pair.trim().split("="));
    return pairs.find(([name, value = ""]) => name === this.#name && /^[\w-]{43}$/.test(value))?.[1];
  }

  /** Returns the header `Set-Cookie`. */
  header(value: string, seconds: number): string {
    return `${this.#name}=${value}; Max-Age=${seconds}; ${this.#attributes}`;
  }
}
