/** Sends one DNS query to one server. */

import { Resolver } from "node:dns/promises";
import { QUERY_TIMING } from "../base/timing/resolver.ts";
import type { Lookup, LookupRequest } from "../plan/contract/lookup.ts";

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
