/** Answers the requests of the sign-in page. `sign-in-page.ts` in `@arctic/client` lists them. */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { PageRefusalCode, PageSession } from "@arctic/client/internal";
import type { DeviceState, SignInTest } from "@arctic/client/schema";
import type { AnyDevice, Delegation } from "@arctic/core/access";
import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../../base/host/log.ts";
import { sourceOf } from "../../base/transport/connection-limit.ts";
import type { StaticFiles } from "../../base/transport/static-files.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Directory } from "../people/directory.ts";
import { OwnDevices } from "../people/own-devices.ts";
import { errorCodeFrom, ProviderFailure, withoutSecrets } from "../provider/failure.ts";
import type { Attempt, SignedIn } from "../provider/openid.ts";
import type { Provider } from "../provider/provider.ts";
import { SignInRefusal } from "../refusal.ts";
import {
  addressOf,
  BASE_HEADERS,
  Cookie,
  checkSize,
  json,
  type Reply,
  readObject,
  redirect,
  refusalReply,
} from "./http.ts";
import { RateLimit } from "./rate-limit.ts";
import { type BrowserSession, randomToken, SESSION_SECONDS, type Sessions, SIGN_IN_SECONDS } from "./sessions.ts";
import type { Trials } from "./trials.ts";

export interface PageParts {
  readonly peer: LocalPeer;
  readonly log: Log;
  readonly directory: Directory;
  readonly provider: Provider;
  readonly sessions: Sessions;
  readonly trials: Trials;
  readonly statesOf: (peer: LocalPeer, devices: readonly AnyDevice[]) => Promise<DeviceState[]>;
  readonly files: Pick<StaticFiles, "at">;
  readonly isBehindProxy: boolean;
  readonly delegation: () => Delegation;
  /** False once the delegation has ended, or names another client. */
  readonly isOpen: () => boolean;
}

interface Visit {
  readonly request: IncomingMessage;
  readonly address: string;
  /** The gateway's `url` in the delegation. Redirects never depend on the request. */
  readonly url: string;
  /** Relative to the page, with a leading slash. Empty if the visitor has omitted the slash after the page's own path. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly cookies: { readonly browser: Cookie; readonly session: Cookie };
  readonly session: BrowserSession | undefined;
}

const CODE_BY_CAUSE: Partial<Record<ProviderFailure["facts"]["cause"], PageRefusalCode>> = {
  unreachable: "provider_unreachable",
  grant_refused: "sign_in_expired",
  reply_invalid: "token_invalid",
  clock_skew: "clock_skew",
  groups_omitted: "too_many_groups",
};

export class Page {
  readonly #parts: PageParts;
  /** By source before a sign-in, and by person afterwards. A sign-in takes about ten requests, and an office shares one source. */
  readonly #requests = new RateLimit(600, 100);
  /** By person. Every peer stores each change. */
  readonly #changes = new RateLimit(30, 10_000);
  /** By code, so that a flood of one refusal hides no other. */
  readonly #logLines = new RateLimit(30, 2_000);

  constructor(parts: PageParts) {
    this.#parts = parts;
  }

  /** Does not reject. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      const visit = this.#visitOf(request);
      const { status, headers, body } = await this.#route(visit).catch((error: unknown) => this.#refuse(visit, error));
      // Close the connection rather than read the rest of a refused body.
      const closing = status >= 400 && !request.complete && { connection: "close" };
      response.writeHead(status, { ...BASE_HEADERS, ...headers, ...closing }).end(body);
    } catch (error) {
      if (this.#mayLog("failure")) this.#parts.log.error("sign_in.not_answered", { reason: messageOf(error) });
      response.destroy();
    }
  }

  #visitOf(request: IncomingMessage): Visit {
    const { peer, sessions, isBehindProxy, delegation } = this.#parts;
    const own = delegation().gateways.find(({ peer_id }) => peer_id === peer.identity.peerId);
    const page = new URL(`${own?.url.replace(/\/+$/, "")}/`);
    const [, target = "", search] = /^([^?]*)(.*)$/.exec(request.url ?? "") ?? [];
    // A reverse proxy may pass the page's own path on, or remove it.
    const path = `${target}/`.startsWith(page.pathname) ? target.slice(page.pathname.length - 1) : target;
    const cookies = {
      browser: new Cookie("arctic-sign-in", page, "Lax"),
      session: new Cookie("arctic-person", page, "Strict"),
    };
    return {
      request,
      address: addressOf(request, isBehindProxy),
      url: page.href.slice(0, -1),
      path,
      query: new URLSearchParams(search),
      cookies,
      session: sessions.find(cookies.session.read(request)),
    };
  }

  async #route(visit: Visit): Promise<Reply> {
    const { request, path, address, session } = visit;
    if (!this.#requests.take(session?.personId ?? sourceOf(address), this.#nowMs()))
      throw new SignInRefusal("too_many_requests", "the client has exceeded the request rate limit");
    checkSize(request);
    if (path.startsWith("/api/")) return this.#api(visit);
    const isRead = request.method === "GET" || request.method === "HEAD";
    if (isRead && path === "") return redirect(`${visit.url}/`);
    if (request.method === "GET" && path === "/login") return this.#login(visit);
    if (request.method === "GET" && path === "/callback") return this.#callback(visit);
    const file = isRead ? this.#parts.files.at(path) : undefined;
    if (file === undefined) throw new SignInRefusal("not_found", "the page has no such path");
    return { status: 200, headers: file.headers, body: file.bytes };
  }

  async #login({ request, address, url, query, cookies }: Visit): Promise<Reply> {
    const { sessions, trials, provider, delegation } = this.#parts;
    const test = trials.find(query.get("test") ?? "");
    if (query.has("test") && test?.is_finished !== false)
      throw new SignInRefusal("sign_in_expired", "the test is unknown, used or expired");
    // A browser keeps its cookie, so that sign-ins in two tabs both work.
    const browser = cookies.browser.read(request) ?? randomToken();
    const attempt = sessions.begin(browser, sourceOf(address), `${url}/callback`, test);
    try {
      const location = await provider.authorizationUrl(delegation(), {
        ...attempt,
        choosesAccount: query.has("switch"),
      });
      return redirect(location, cookies.browser.header(browser, SIGN_IN_SECONDS));
    } catch (error) {
      sessions.finish(attempt.state, browser);
      if (test !== undefined) return this.#finishTest(test, Promise.reject(error));
      throw error;
    }
  }

  async #callback({ request, address, url, query, cookies, session: previous }: Visit): Promise<Reply> {
    const { sessions, directory, log } = this.#parts;
    const attempt = sessions.finish(query.get("state") ?? "", cookies.browser.read(request));
    const signIn = this.#redeem(attempt, query);
    if (attempt.test !== undefined) return this.#finishTest(attempt.test, signIn);
    const { identity, refreshToken } = await signIn;
    this.#checkOpen();
    directory.admit(identity, refreshToken);
    const { id, name, groups } = identity;
    log.info("sign_in.signed_in", { person: id, name, groups, address, is_renewed: refreshToken !== undefined });
    if (previous !== undefined) sessions.close(previous.id);
    return redirect(`${url}/`, cookies.session.header(sessions.open(id).id, SESSION_SECONDS));
  }

  async #redeem(attempt: Attempt, query: URLSearchParams): Promise<SignedIn> {
    const { provider, delegation } = this.#parts;
    if (!query.has("error")) return provider.redeem(delegation(), attempt, query);
    const error = errorCodeFrom(query.get("error"));
    const description = withoutSecrets(query.get("error_description") ?? "", []);
    const code = /^(invalid|unauthorized|unsupported)_/.test(error) ? "provider_misconfigured" : "sign_in_denied";
    throw new SignInRefusal(code, `the provider answered ${error} ${JSON.stringify(description)}`);
  }

  async #finishTest(test: SignInTest, signIn: Promise<SignedIn>): Promise<Reply> {
    await this.#parts.trials.finish(test, signIn);
    const body = "The test is complete. No device was enrolled. The results are in your terminal.\n";
    return { status: 200, headers: { "content-type": "text/plain; charset=utf-8" }, body };
  }

  async #describe(session: BrowserSession): Promise<PageSession> {
    const { peer, statesOf } = this.#parts;
    const own = peer.policy.allDevices.filter(
      ({ person, peer_id }) => person?.id === session.personId && peer_id === peer.identity.peerId,
    );
    const states = await statesOf(peer, own);
    return { ...this.#devicesOf(session).describe(states), csrf_token: session.csrfToken };
  }

  async #api(visit: Visit): Promise<Reply> {
    const { request, path, session, cookies } = visit;
    if (session === undefined) throw new SignInRefusal("signed_out", "the request has no session");
    if (request.method === "GET" && path === "/api/me") return json(200, await this.#describe(session));
    if (request.method === "GET") throw new SignInRefusal("not_found", "the page has no such path");
    if (request.headers["x-csrf-token"] !== session.csrfToken)
      throw new SignInRefusal("request_forged", "the request lacks the session's CSRF token");
    if (request.method !== "POST" || path !== "/api/logout") return this.#change(visit, session);
    this.#parts.sessions.close(session.id);
    return { status: 204, headers: { "set-cookie": cookies.session.header("", 0) } };
  }

  async #change({ request, path, address }: Visit, session: BrowserSession): Promise<Reply> {
    const { log } = this.#parts;
    const person = session.personId;
    if (!this.#changes.take(person, this.#nowMs()))
      throw new SignInRefusal("too_many_requests", "the person has exceeded the rate limit for changes");
    const body = await readObject(request);
    const [, label, ending] = /^\/api\/devices\/([^/]+)(\/file)?$/.exec(path) ?? [];
    const devices = this.#devicesOf(session);
    if (request.method === "DELETE" && label !== undefined && ending === undefined) {
      devices.delete(label);
      log.info("sign_in.device_deleted", { person, label, address });
      return { status: 204 };
    }
    const isNew = path === "/api/devices";
    if (request.method !== "POST" || (!isNew && ending === undefined))
      throw new SignInRefusal("not_found", "the page has no such path");
    const file = isNew ? devices.add(body.label, body.public_key) : devices.reissue(label ?? "", body.public_key);
    const fields = { person, device: file.name, public_key: file.public_key, address };
    log.info(isNew ? "sign_in.device_added" : "sign_in.file_issued", fields);
    return json(isNew ? 201 : 200, file);
  }

  #devicesOf({ personId }: BrowserSession): OwnDevices {
    const { peer, directory, delegation } = this.#parts;
    this.#checkOpen();
    return new OwnDevices(peer, directory, delegation(), personId);
  }

  #checkOpen(): void {
    if (!this.#parts.isOpen())
      throw new SignInRefusal("gateway_unavailable", "the delegation changed during the request");
  }

  #refuse({ request, address, url, path, session }: Visit, error: unknown): Reply {
    const code = codeOf(error);
    // Every first visit is signed out, and browsers ask for icons.
    const level = code === "signed_out" || code === "not_found" ? "debug" : "warn";
    const fields = { code, reason: messageOf(error), address, person: session?.personId };
    if (this.#mayLog(code)) this.#parts.log[level]("sign_in.refused", fields);
    const isNavigation = (path === "/login" || path === "/callback") && code !== "too_many_requests";
    return isNavigation ? redirect(`${url}/?refusal=${code}`) : refusalReply(code, request);
  }

  #mayLog(key: string): boolean {
    return this.#logLines.take(key, this.#nowMs());
  }

  #nowMs(): number {
    return this.#parts.peer.clock.elapsedMs();
  }
}

function codeOf(error: unknown): PageRefusalCode {
  if (error instanceof SignInRefusal) return error.code;
  if (error instanceof ProviderFailure) return CODE_BY_CAUSE[error.facts.cause] ?? "provider_misconfigured";
  return "gateway_unavailable";
}
