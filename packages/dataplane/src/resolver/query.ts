/** Sends the resolver's own DNS queries, over the same code as the clients' queries. */

import { formatAddress } from "@arctic/core/cidr";
import { QUERY_TIMING } from "../base/timing/resolver.ts";
import type { Lookup, LookupRequest } from "../plan/contract/lookup.ts";
import { DNS_PORT, RESOLVER_PORT } from "../plan/contract/resolver.ts";
import type { Probe } from "./canary-probes.ts";
import { CANARY_ADDRESS } from "./configuration.ts";
import { exchange } from "./proxy/exchange.ts";
import { CLASS_IN, encode, FLAG, type Message, nameOf, RCODE, rcodeOf, readName, TYPE } from "./proxy/message.ts";

/** Any other code stands for a response that cannot be used. */
const STATUS_BY_RCODE: Readonly<Record<number, Lookup["status"]>> = {
  [RCODE.NOERROR]: "NOERROR",
  [RCODE.NXDOMAIN]: "NXDOMAIN",
  [RCODE.REFUSED]: "REFUSED",
};

/**
 * Never throws.
 * @param server an address, or `IPV4:PORT`.
 */
export async function query(server: string, { name, type = "A" }: LookupRequest): Promise<Lookup> {
  const startedAt = performance.now();
  const reply = await ask(server, name, TYPE[type]);
  const family = type === "A" ? 4 : 6;
  const addresses = (reply?.answers ?? [])
    .filter((record) => record.type === TYPE[type] && record.data.length === (family === 4 ? 4 : 16))
    .map(({ data }) => formatAddress({ family, value: BigInt(`0x${data.toString("hex")}`) }));
  return {
    status: reply === undefined ? "no_answer" : (STATUS_BY_RCODE[rcodeOf(reply)] ?? "SERVFAIL"),
    addresses,
    elapsed_ms: Math.round((performance.now() - startedAt) * 10) / 10,
  };
}

/** Asks for a probe's canary. Never throws. */
export async function sendProbe({ server, canary, orZone }: Probe): Promise<Lookup> {
  const answer = await query(server, { name: canary });
  if (orZone === undefined || answer.addresses.includes(CANARY_ADDRESS)) return answer;
  const [theirs, ours] = await Promise.all(
    [server, `127.0.0.1:${RESOLVER_PORT}`].map((one) => authorityOf(one, orZone)),
  );
  return theirs !== undefined && theirs === ours
    ? { ...answer, status: "NOERROR", addresses: [CANARY_ADDRESS] }
    : answer;
}

/** Returns the mailbox in the zone's SOA record. Unlike the primary server's name, it is the same at all of a directory's servers. */
async function authorityOf(server: string, zone: string): Promise<string | undefined> {
  const data = (await ask(server, zone, TYPE.SOA))?.answers.find(({ type }) => type === TYPE.SOA)?.data;
  return data?.length ? readName(data, readName(data, 0).end).name.text : undefined;
}

/** Sends the query twice if necessary, and repeats it over TCP if the reply is truncated. */
async function ask(server: string, name: string, type: number): Promise<Message | undefined> {
  const [, address = server, port = DNS_PORT] = /^([\d.]+):(\d+)$/.exec(server) ?? [];
  const question = { name: nameOf(name), type, class: CLASS_IN };
  const message = { id: 0, flags: FLAG.RD, question, answers: [], authorities: [], additionals: [] };
  const send = async (transport: "udp" | "tcp", limitMs: number): Promise<Message | undefined> =>
    (await exchange({ address, port: Number(port), transport }, { message, packet: encode(message) }, limitMs))
      ?.message;
  const { retryAfterMs, limitMs } = QUERY_TIMING;
  const reply = (await send("udp", retryAfterMs)) ?? (await send("udp", limitMs - retryAfterMs));
  return reply !== undefined && reply.flags & FLAG.TC ? send("tcp", retryAfterMs) : reply;
}
