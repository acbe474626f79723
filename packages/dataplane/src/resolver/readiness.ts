/** Finds out whether a resolver on this host could answer for public names, before a device's file relies on it. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { HostConfig, HostRoute } from "../plan/desired/host-info.ts";
import { query } from "./query.ts";
import { readHostResolvers, withInterfaceName } from "./upstreams.ts";

export class ResolverReadiness {
  readonly #host: Pick<HostConfig, "dnsUpstreams">;
  #hasAnswer = false;
  #lastAttempt: string | undefined;

  constructor(host: Pick<HostConfig, "dnsUpstreams">) {
    this.#host = host;
  }

  get isReady(): boolean {
    return this.#hasAnswer && (process.env.PATH ?? "").split(":").some((one) => existsSync(join(one, "dnsmasq")));
  }

  /** Asks the host's resolvers until one has answered, but only once for the same resolvers and default routes. */
  async check(routes: readonly HostRoute[] = []): Promise<void> {
    if (this.#hasAnswer) return;
    const { dnsUpstreams = [] } = this.#host;
    const servers = dnsUpstreams.length > 0 ? dnsUpstreams.map(withInterfaceName) : readHostResolvers(() => true);
    const attempt = JSON.stringify([servers, routes.flatMap((one) => (one.network.prefix === 0 ? one.links : []))]);
    if (attempt === this.#lastAttempt) return;
    this.#lastAttempt = attempt;
    const ask = async (server: string): Promise<void> => {
      const { status } = await query(server, { name: "example.org" });
      if (status === "NOERROR" || status === "NXDOMAIN") this.#hasAnswer = true;
    };
    await Promise.all(servers.map(ask));
  }
}
