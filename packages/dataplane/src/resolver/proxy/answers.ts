/**
 * Decides who answers a query, and what the client may see of a server's reply. Pure.
 *
 * An internal name is a name to which Arctic gives addresses, or a name in a forwarded domain. No reply may tell a cache
 * where that name leads in public: a cache follows a CNAME for every type (RFC 1034 section 3.6.2), keeps each record of a
 * chain under its own name, and HTTPS and SVCB records contain addresses (RFC 9460).
 */
import {
  CLASS_IN,
  FLAG,
  type Message,
  type Question,
  RCODE,
  type ResourceRecord,
  rcodeOf,
  readName,
  TYPE,
} from "./message.ts";
import { HINT_KEYS, readBinding, withoutParams, writeBinding } from "./service-binding.ts";

/** What a group of clients resolves. Each key is a name, `*.NAME` for the names below it, or `*`. The nearest key wins. */
export interface View {
  /** The addresses of the internal names, in hexadecimal digits. */
  readonly addresses: ReadonlyMap<string, readonly string[]>;
  readonly routes: ReadonlyMap<string, Route>;
}

export type Route =
  | Forward
  /** Only internal names exist here. */
  | { readonly type: "local" }
  /** A restricted client gets the same answer as other clients. */
  | { readonly type: "unrestricted" };

export interface Forward {
  readonly type: "forward";
  /** In order. Without a server, the query fails. */
  readonly servers: readonly string[];
  /** Moves IPv4 addresses from one network to another. All three values are 32-bit numbers. */
  readonly mappings: readonly { readonly real: number; readonly mapped: number; readonly mask: number }[];
}

export type Decision = { readonly type: "reply"; readonly reply: Message } | Exclude<Route, { type: "local" }>;

const ADDRESS_TYPES: readonly number[] = [TYPE.A, TYPE.AAAA, TYPE.ANY, TYPE.CNAME, TYPE.SVCB, TYPE.HTTPS];
const EDNS_BYTES = 1232;
const DNSSEC_OK = 0x8000;

export function decide(view: View, query: Message): Decision {
  const { question } = query;
  const route = routeOf(view, question.name.text);
  const own = isQuery(query) ? addressesOf(view, hostOf(question)) : undefined;
  if (own !== undefined && (ADDRESS_TYPES.includes(question.type) || route.type === "local"))
    return { type: "reply", reply: addressReply(query, own) };
  return route.type === "local" ? { type: "reply", reply: emptyReply(query, RCODE.NXDOMAIN) } : route;
}

/** Answers the message's question with those of the addresses that it asks for. */
function addressReply(message: Message, addresses: readonly string[]): Message {
  const { question } = message;
  const answers = addresses
    .map((hex) => Buffer.from(hex, "hex"))
    .map((data) => ({ ...question, type: data.length === 4 ? TYPE.A : TYPE.AAAA, ttl: 0, data }))
    .filter(({ type }) => question.type === type || question.type === TYPE.ANY);
  return { ...emptyReply(message, FLAG.AA), answers };
}

/** @param flags the response code, and any further flags. */
export function emptyReply(query: Message, flags: number): Message {
  const additionals = query.additionals
    .filter(({ type }) => type === TYPE.OPT)
    .map((record) => ({ ...record, class: EDNS_BYTES, ttl: record.ttl & DNSSEC_OK, data: Buffer.alloc(0) }));
  const kept = query.flags & (FLAG.OPCODE | FLAG.RD | FLAG.CD);
  return { ...query, flags: FLAG.QR | FLAG.RA | kept | flags, answers: [], authorities: [], additionals };
}

/** Returns the largest reply that the sender of this query accepts over UDP. */
export function udpLimitOf({ additionals }: Message): number {
  const offered = additionals.find(({ type }) => type === TYPE.OPT)?.class ?? 0;
  return Math.min(Math.max(offered, 512), EDNS_BYTES);
}

/** Returns the reply for the client, which is the same object if nothing must change. */
export function filterReply(view: View, { servers, mappings }: Forward, reply: Message): Message {
  if (!isQuery(reply)) return reply;
  const { question } = reply;
  const [own] = targetsIn(reply).flatMap((name) => [addressesOf(view, name) ?? []].filter(({ length }) => length > 0));
  // A name in a forwarded domain is internal too, so it gets the addresses of the internal name that it leads to.
  const isOfForwardedDomain = routeOf(view, question.name.text) !== view.routes.get("*");
  if (own !== undefined && isOfForwardedDomain && question.type !== TYPE.CNAME && ADDRESS_TYPES.includes(question.type))
    return addressReply(reply, own);
  const isOverridden = (name: string): boolean => {
    const route = routeOf(view, name);
    if (route.type === "local") return false;
    const isOfOtherDomain =
      route.type === "forward" && route !== view.routes.get("*") && route.servers.join() !== servers.join();
    return isOfOtherDomain || addressesOf(view, name) !== undefined;
  };
  // Public servers deny the names in the cluster's domain.
  const isDenied = own !== undefined && rcodeOf(reply) === RCODE.NXDOMAIN;
  const flat = flatten(reply, isOverridden, isDenied);
  const filter = (records: readonly ResourceRecord[]): readonly ResourceRecord[] => {
    const kept = records
      .filter((record) => !ADDRESS_TYPES.includes(record.type) || !isOverridden(hostOf(record)))
      .map((record) => withoutHints(translate(record, mappings), isOverridden));
    return records.every((record, at) => record === kept[at]) ? records : kept;
  };
  const answers = filter(flat.answers);
  const additionals = filter(flat.additionals);
  if (answers === flat.answers) return additionals === flat.additionals ? flat : { ...flat, additionals };
  return { ...flat, flags: flat.flags & ~FLAG.AD, answers, additionals };
}

/** Replaces a chain of CNAMEs that touches an overridden name with its result, so the question keeps its data. */
function flatten(reply: Message, isOverridden: (name: string) => boolean, isDenied: boolean): Message {
  const { question, answers } = reply;
  const isMissing = rcodeOf(reply) === RCODE.NXDOMAIN;
  const isAsked = isOverridden(question.name.text);
  const targets = targetsIn(reply);
  if (!(isAsked ? isMissing || targets.length > 0 : isDenied || targets.some(isOverridden))) return reply;
  const bare = {
    ...reply,
    flags: reply.flags & ~FLAG.AD,
    authorities: [],
    additionals: reply.additionals.filter(({ type }) => type === TYPE.OPT),
  };
  // The chain stays if the client asks for it, or if its target exists only inside. A cache must not keep the chain: it
  // would follow the chain for other types, and without an SOA, dnsmasq denies the target for the chain's TTL.
  const isChainAsked = question.type === TYPE.CNAME || question.type === TYPE.ANY;
  if ((isMissing || isChainAsked) && !isAsked)
    return { ...bare, answers: answers.map((record) => ({ ...record, ttl: 0 })) };
  const ttl = Math.min(...answers.map((record) => record.ttl));
  const results = answers.filter(({ type }) => type === question.type && type !== TYPE.CNAME);
  return {
    ...bare,
    flags: bare.flags & ~(isMissing ? RCODE.NXDOMAIN : 0),
    answers: results.map((record) => ({ ...record, name: question.name, ttl })),
  };
}

const targetsIn = ({ answers }: Message): string[] =>
  answers
    .filter(({ type, data }) => type === TYPE.CNAME && data.length > 0)
    .map(({ data }) => readName(data, 0).name.text);

/** Removes the address hints of an HTTPS or SVCB record whose target is overridden (RFC 9460 section 7.3). */
function withoutHints(record: ResourceRecord, isOverridden: (name: string) => boolean): ResourceRecord {
  const binding = record.type === TYPE.HTTPS || record.type === TYPE.SVCB ? readBinding(record.data) : undefined;
  if (binding === undefined || binding.target.text === "" || !isOverridden(binding.target.text)) return record;
  const data = writeBinding(withoutParams(binding, HINT_KEYS));
  return data.equals(record.data) ? record : { ...record, data };
}

function translate(record: ResourceRecord, mappings: Forward["mappings"]): ResourceRecord {
  if (record.type !== TYPE.A || record.data.length !== 4) return record;
  const address = record.data.readInt32BE();
  const mapping = mappings.find(({ real, mask }) => ((address ^ real) & mask) === 0);
  if (mapping === undefined) return record;
  const data = Buffer.alloc(4);
  data.writeInt32BE(mapping.mapped | (address & ~mapping.mask));
  return { ...record, data };
}

/** Other messages, such as signed dynamic updates, pass unchanged. */
export const isQuery = ({ flags, question }: Message): boolean =>
  (flags & FLAG.OPCODE) === 0 && question.class === CLASS_IN;

/** An HTTPS or SVCB record at `_PORT._SCHEME.HOST` describes HOST (RFC 9460 section 2.3). */
const hostOf = ({ name, type }: Question): string =>
  type === TYPE.HTTPS || type === TYPE.SVCB ? name.text.replace(/^(_[^.]*\.)+/, "") : name.text;

/** A wildcard does not reach into a zone or a name that has a nearer route. */
function addressesOf({ addresses, routes }: View, name: string): readonly string[] | undefined {
  return addresses.get(keysOf(name).find((key) => addresses.has(key) || routes.has(key)) ?? "*");
}

function routeOf({ routes }: View, name: string): Route {
  return routes.get(keysOf(name).find((key) => routes.has(key)) ?? "*") ?? { type: "local" };
}

/** Returns the keys that match a name, the nearest first. */
function keysOf(name: string): string[] {
  const labels = name.split(".");
  return [name, ...labels.map((_, at) => ["*", ...labels.slice(at + 1)].join("."))];
}
