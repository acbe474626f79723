/**
 * Sends the agent's HTTP requests to other services: webhooks and identity providers. It follows the proxy variables
 * as curl does, trusts the system's certificate authorities, and allows for long round trips.
 */
import { once } from "node:events";
import { Agent as HttpAgent, request as httpRequest, type IncomingMessage } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { BlockList, isIP, setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";
import tls from "node:tls";
import { type ProxySettings, proxySettingsFromEnvironment } from "../config/config.ts";
import { isLoopback } from "./address.ts";

export interface OutgoingRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** Sets the time limit. Aborting it also ends the reading of the reply. */
  readonly signal?: AbortSignal | undefined;
}

/** The proxy is unreachable or refuses the request. The message is Node's error code or the proxy's HTTP status. */
export class ProxyFailure extends Error {}

/**
 * Node abandons a connection attempt after this time if the name has another address. Its default of 250 ms is shorter
 * than a round trip to another continent. This value allows for a satellite path and one lost SYN.
 */
const ATTEMPT_MS = 2_000;
const KEPT_OPEN = { keepAlive: true, timeout: 60_000 };

/** The connection pools, by protocol and proxy. */
const pools = new Map<string, HttpAgent>();

/**
 * Resolves when the head of the reply has arrived. Follows no redirects.
 * @throws ProxyFailure, or Node's error, whose message may contain parts of the URL.
 */
export async function sendRequest(url: URL, outgoing: OutgoingRequest): Promise<IncomingMessage> {
  const proxy = proxyFor(url, proxySettingsFromEnvironment(url.protocol));
  try {
    return await send(url, outgoing, poolFor(url.protocol, proxy));
  } catch (error) {
    const { code = "", syscall, statusCode } = error as NodeJS.ErrnoException & { statusCode?: number };
    const isConnecting = error instanceof AggregateError || syscall === "connect" || syscall === "getaddrinfo";
    if (proxy === undefined || !(isConnecting || code.startsWith("ERR_PROXY"))) throw error;
    throw new ProxyFailure(statusCode ? `HTTP ${statusCode}` : code);
  }
}

/** Whether the URL names this host's loopback interface. */
export function isLoopbackUrl(url: URL): boolean {
  return url.hostname === "localhost" || isLoopback(hostOf(url));
}

/** Returns the proxy's URL, or `undefined` for a direct connection. */
export function proxyFor(url: URL, proxy: ProxySettings): string | undefined {
  return isLoopbackUrl(url) || proxy.exceptions.some((entry) => isExempt(url, entry)) ? undefined : proxy.url;
}

const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, "");

/** An entry of `NO_PROXY` is `*`, a domain with its subdomains, a host with its port, an address or a CIDR. */
function isExempt(url: URL, entry: string): boolean {
  const host = hostOf(url);
  const port = url.port || (url.protocol === "https:" ? "443" : "80");
  if (["*", host, url.hostname, `${url.hostname}:${port}`].includes(entry)) return true;
  const family = isIP(host);
  if (family === 0) return `.${host}`.endsWith(`.${entry.replace(/^\*?\./, "")}`);
  const [, network = "", bits = ""] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (isIP(network) !== family || Number(bits) > (family === 4 ? 32 : 128)) return false;
  const type = family === 4 ? "ipv4" : "ipv6";
  const subnet = new BlockList();
  subnet.addSubnet(network, Number(bits), type);
  return subnet.check(host, type);
}

function poolFor(protocol: string, proxy: string | undefined): HttpAgent {
  const key = `${protocol} ${proxy ?? ""}`;
  const known = pools.get(key);
  if (known !== undefined) return known;
  // Change the process's defaults, because Node ignores a request's options when it connects to a proxy.
  setDefaultAutoSelectFamilyAttemptTimeout(ATTEMPT_MS);
  if (protocol === "https:" || proxy?.startsWith("https:")) trustSystemAuthorities();
  const options = { ...KEPT_OPEN, proxyEnv: { http_proxy: proxy, https_proxy: proxy } };
  const pool = protocol === "https:" ? new HttpsAgent(options) : new HttpAgent(options);
  pools.set(key, pool);
  return pool;
}

/** Adds the system's store to Node's own authorities and `NODE_EXTRA_CA_CERTS`. */
function trustSystemAuthorities(): void {
  tls.setDefaultCACertificates([...tls.getCACertificates("default"), ...tls.getCACertificates("system")]);
}

async function send(url: URL, outgoing: OutgoingRequest, agent: HttpAgent): Promise<IncomingMessage> {
  const { method, headers, body, signal } = outgoing;
  const limit = signal === undefined ? {} : { signal };
  const request = (url.protocol === "https:" ? httpsRequest : httpRequest)(url, { method, headers, agent, ...limit });
  // An error after the reply's head also fails the reading of its body.
  request.on("error", () => undefined).end(body);
  try {
    // A request that waits for a proxy's tunnel does not report its abortion, so watch the signal here too.
    const [reply] = await once(request, "response", limit);
    return reply;
  } catch (error) {
    // The server has closed an idle connection. Each attempt uses up one such connection, so the retries end.
    if (request.reusedSocket && (error as NodeJS.ErrnoException).code === "ECONNRESET")
      return send(url, outgoing, agent);
    throw error;
  }
}
