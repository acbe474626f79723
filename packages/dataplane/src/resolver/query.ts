/** Sends the resolver's own DNS queries. */

import { Resolver } from "node:dns/promises";
import { QUERY_TIMING } from "../base/timing/resolver.ts";
import type { Lookup, LookupRequest } from "../plan/contract/lookup.ts";
import { RESOLVER_PORT } from "../plan/contract/resolver.ts";
import type { Probe } from "./canary-probes.ts";
import { CANARY_ADDRESS } from "./configuration.ts";

/** Any other error of `node:dns` stands for a response that cannot be used. */
const STATUS_BY_ERROR: Readonly<Record<string, Lookup["status"]>> = {
  ENODATA: "NOERROR",
  ENOTFOUND: "NXDOMAIN",
  EREFUSED: "REFUSED",
  ETIMEOUT: "no_answer",
  ECANCELLED: "no_answer",
  ECONNREFUSED: "no_answer",
};

/**
 * Never throws.
 * @param server an address, or `ADDRESS:PORT`.
 */
export async function query(server: string, { name, type }: LookupRequest): Promise<Lookup> {
  const startedAt = performance.now();
  const result = (status: Lookup["status"], addresses: string[]): Lookup => ({
    status,
    addresses,
    elapsed_ms: Math.round((performance.now() - startedAt) * 10) / 10,
  });
  const resolver = new Resolver({ timeout: QUERY_TIMING.retryAfterMs, tries: 3 });
  const timer = setTimeout(() => resolver.cancel(), QUERY_TIMING.limitMs);
  try {
    resolver.setServers([server]);
    return result("NOERROR", await (type === "AAAA" ? resolver.resolve6(name) : resolver.resolve4(name)));
  } catch (error) {
    return result(STATUS_BY_ERROR[(error as NodeJS.ErrnoException).code ?? ""] ?? "SERVFAIL", []);
  } finally {
    clearTimeout(timer);
  }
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
  try {
    const resolver = new Resolver({ timeout: QUERY_TIMING.retryAfterMs, tries: 2 });
    resolver.setServers([server]);
    return (await resolver.resolveSoa(zone)).hostmaster;
  } catch {
    return undefined;
  }
}
