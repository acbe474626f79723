/**
 * Keeps whole positive replies for their TTL. The key is the whole query without its id, so a cached reply has the flags
 * that the server would give, including DNSSEC's AD. Denials are not kept: a directory lets resolvers remember a missing
 * name for an hour, even after its computer has registered it.
 */
import { FLAG, type Message, RCODE, type ResourceRecord, rcodeOf, recordsOf, TYPE } from "./message.ts";

const MAX_REPLIES = 5_000;
const MAX_TTL_SECONDS = 3_600;

export class ReplyCache {
  readonly #byQuery = new Map<string, { readonly reply: Message; readonly atMs: number; readonly ttl: number }>();

  /** Returns the reply with the remaining TTLs. */
  get(query: Buffer, nowMs: number): Message | undefined {
    const entry = this.#byQuery.get(keyOf(query));
    if (entry === undefined) return undefined;
    const seconds = Math.ceil((nowMs - entry.atMs) / 1000);
    if (seconds >= entry.ttl) return undefined;
    const age = (records: readonly ResourceRecord[]): ResourceRecord[] =>
      records.map((record) => (record.type === TYPE.OPT ? record : { ...record, ttl: record.ttl - seconds }));
    const { reply } = entry;
    return {
      ...reply,
      flags: reply.flags & ~FLAG.AA,
      answers: age(reply.answers),
      authorities: age(reply.authorities),
      additionals: age(reply.additionals),
    };
  }

  /** Evicts the oldest reply if the cache is full. */
  set(query: Buffer, reply: Message, nowMs: number): void {
    const ttls = recordsOf(reply).flatMap(({ type, ttl }) => (type === TYPE.OPT ? [] : ttl));
    const ttl = Math.min(MAX_TTL_SECONDS, ...ttls);
    const isPositive =
      rcodeOf(reply) === RCODE.NOERROR && reply.answers.some(({ type }) => type === reply.question.type);
    this.#byQuery.delete(keyOf(query));
    if (!isPositive || ttl === 0) return;
    this.#byQuery.set(keyOf(query), { reply, atMs: nowMs, ttl });
    if (this.#byQuery.size > MAX_REPLIES) this.#byQuery.delete(this.#byQuery.keys().next().value as string);
  }
}

const keyOf = (query: Buffer): string => query.toString("latin1", 2);
