/** The DNS proxy (RFC 5625) behind dnsmasq: answers for internal names, and asks the right servers for the rest. */
import { PROXY_TIMING } from "../../base/timing/resolver.ts";
import {
  decide,
  emptyReply,
  type Forward,
  filterReply,
  isQuery,
  type Route,
  udpLimitOf,
  type View,
} from "./answers.ts";
import { ReplyCache } from "./cache.ts";
import { exchange, type Received, type Transport, withId } from "./exchange.ts";
import { decode, encode, FLAG, type Message, RCODE, rcodeOf } from "./message.ts";

export type Clients = "unrestricted" | "restricted";

/** The view of each group of clients, as JSON. */
export type ProxyTable = Readonly<
  Record<
    Clients,
    {
      readonly addresses: readonly (readonly [string, readonly string[]])[];
      readonly routes: readonly (readonly [string, Route])[];
    }
  >
>;

/** The limit of unanswered queries for each list of servers, so that dead servers do not use up dnsmasq's limit. */
const MAX_PENDING_QUERIES = 300;
const MAX_CACHED_BYTES = 1_500;
const MAX_TCP_BYTES = 0xffff;
const FAILURES: readonly number[] = [RCODE.SERVFAIL, RCODE.REFUSED];

export class DnsProxy {
  #byClients: Readonly<Record<Clients, { readonly view: View; readonly cache: ReplyCache }>>;
  readonly #pendingByServers = new Map<string, number>();

  constructor(table: ProxyTable) {
    this.#byClients = stateOf(table);
  }

  /** Empties the cache. Pending queries end under the previous table. */
  load(table: ProxyTable): void {
    this.#byClients = stateOf(table);
  }

  /** Returns the reply, or undefined if the packet is not a query. */
  async answer(clients: Clients, transport: Transport, packet: Buffer): Promise<Buffer | undefined> {
    const query = decode(packet);
    if (query === undefined || query.flags & FLAG.QR) return undefined;
    const { view, cache } = this.#byClients[clients];
    const encodeToFit = (reply: Message): Buffer => {
      const bytes = encode({ ...reply, id: query.id });
      const limit = transport === "udp" ? udpLimitOf(query) : MAX_TCP_BYTES;
      return bytes.length <= limit ? bytes : encode(emptyReply(query, FLAG.TC));
    };
    const decision = decide(view, query);
    if (decision.type === "unrestricted") return this.answer("unrestricted", transport, packet);
    if (decision.type === "reply") return encodeToFit(decision.reply);
    const cached = cache.get(packet, performance.now());
    if (cached !== undefined) return encodeToFit(cached);
    const received = await this.#forward(decision, transport, { message: query, packet });
    // A denial would make a mail server bounce its mail.
    if (received === undefined) return encodeToFit(emptyReply(query, RCODE.SERVFAIL));
    if (received.message.flags & FLAG.TC) return encodeToFit(emptyReply(query, FLAG.TC));
    const reply = filterReply(view, decision, received.message);
    // Only small messages are kept, which bounds the cache's memory.
    if (isQuery(query) && packet.length + received.packet.length <= MAX_CACHED_BYTES)
      cache.set(packet, reply, performance.now());
    return reply === received.message ? withId(received.packet, query.id) : encodeToFit(reply);
  }

  /** Asks the servers in order, as the C library does. If all of them fail, returns the last failure. */
  async #forward({ servers }: Forward, transport: Transport, query: Received): Promise<Received | undefined> {
    const key = servers.join();
    const pending = (): number => this.#pendingByServers.get(key) ?? 0;
    if (pending() >= MAX_PENDING_QUERIES) return undefined;
    this.#pendingByServers.set(key, pending() + 1);
    let reply: Received | undefined;
    for (const [at, address] of servers.entries()) {
      const limitMs = at === servers.length - 1 ? PROXY_TIMING.lastServerLimitMs : PROXY_TIMING.nextServerAfterMs;
      reply = (await exchange({ address, port: 53, transport }, query, limitMs)) ?? reply;
      if (reply !== undefined && !FAILURES.includes(rcodeOf(reply.message))) break;
    }
    this.#pendingByServers.set(key, pending() - 1);
    return reply;
  }
}

function stateOf(table: ProxyTable): Record<Clients, { view: View; cache: ReplyCache }> {
  const of = ({ addresses, routes }: ProxyTable[Clients]): { view: View; cache: ReplyCache } => ({
    view: { addresses: new Map(addresses), routes: new Map(routes) },
    cache: new ReplyCache(),
  });
  return { unrestricted: of(table.unrestricted), restricted: of(table.restricted) };
}
