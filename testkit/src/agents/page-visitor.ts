import type { PageFile, PageRefusal, PageSession } from "@arctic/client/internal";
import { createDeviceKeys } from "@arctic/client/internal";

export interface VisitedPage {
  /** The gateway's `url` in the delegation. */
  readonly url: string;
  /** Returns the origin of the gateway's plain HTTP port. The visitor stands in for the reverse proxy in front of it. */
  readonly origin: () => string;
}

/** A person at a gateway's sign-in page, without a browser. */
export class PageVisitor {
  readonly #page: VisitedPage;
  readonly #address: string;
  readonly cookies = new Map<string, string>();
  csrfToken = "";

  constructor(page: VisitedPage, address = "192.0.2.1") {
    this.#page = page;
    this.#address = address;
  }

  /** Sends one request with the visitor's cookies. A relative address is relative to the page. */
  async fetch(address: string, init: RequestInit = {}): Promise<Response> {
    const { url, origin } = this.#page;
    const target = new URL(address, `${url}/`);
    const isPage = target.origin === new URL(url).origin;
    const cookie = [...this.cookies].map((pair) => pair.join("=")).join("; ");
    const headers = { cookie, "x-forwarded-for": this.#address, "x-csrf-token": this.csrfToken, ...init.headers };
    const reply = await fetch(isPage ? origin() + target.pathname + target.search : target, {
      ...init,
      headers,
      redirect: "manual",
    });
    for (const header of reply.headers.getSetCookie()) {
      const [name = "", value = ""] = header.split(/[=;]/);
      this.cookies.set(name, value);
    }
    return reply;
  }

  /** Fills in the provider's form. Returns the address of the page to which the visitor is sent back. */
  async authorize(login: string, start = `${this.#page.url}/login`): Promise<string> {
    let address = start;
    do {
      const reply = await this.fetch(
        address,
        address.includes("/interaction/") ? { method: "POST", body: `login=${login}` } : {},
      );
      const body = await reply.text();
      const location = reply.headers.get("location");
      if (location === null) throw new Error(`${address} answered ${reply.status}: ${body}`);
      address = new URL(location, address).href;
    } while (!address.startsWith(this.#page.url));
    return address;
  }

  /** Follows the provider's redirect. Returns the code of the refusal, if there is one. */
  async finish(address: string): Promise<string | undefined> {
    const last = address.includes("/callback?") ? (await this.fetch(address)).headers.get("location") : address;
    const refusal = new URL(last ?? "").searchParams.get("refusal") ?? undefined;
    if (refusal === undefined) this.csrfToken = (await this.me()).csrf_token;
    return refusal;
  }

  async signIn(login: string): Promise<string | undefined> {
    return this.finish(await this.authorize(login));
  }

  /** Rejects with an Error whose `code` is the refusal's. */
  async call<T>(method: string, path: string, body?: object): Promise<T> {
    const reply = await this.fetch(`api/${path}`, { method, ...(body && { body: JSON.stringify(body) }) });
    const answer: unknown = reply.status === 204 ? undefined : await reply.json();
    if (!reply.ok) throw Object.assign(new Error((answer as PageRefusal).message), answer);
    return answer as T;
  }

  me(): Promise<PageSession> {
    return this.call("GET", "me");
  }

  addDevice(label: string, public_key = createDeviceKeys().public_key): Promise<PageFile> {
    return this.call("POST", "devices", { label, public_key });
  }
}
