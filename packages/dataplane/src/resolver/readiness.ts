/** Finds out whether a resolver on this host could answer for public names, before a device's file relies on it. */

import type { Runner } from "../base/linux/runner.ts";
import type { HostConfig, HostRoute } from "../plan/desired/host-info.ts";
import { query } from "./query.ts";
import { readHostResolvers, withInterfaceName } from "./upstreams.ts";

export class ResolverReadiness {
  readonly #host: Pick<HostConfig, "dnsUpstreams">;
  readonly #runner: Runner;
  #hasAnswer = false;
  #isReady = false;
  #lastAttempt: string | undefined;

  constructor(host: Pick<HostConfig, "dnsUpstreams">, runner: Runner) {
    this.#host = host;
    this.#runner = runner;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  async check(routes: readonly HostRoute[] = []): Promise<void> {
    if (this.#isReady) return;
    await this.#ask(routes);
    if (this.#hasAnswer) this.#isReady = (await this.#runner.run(["dnsmasq", "--version"])).code === 0;
  }

  /** Asks the host's resolvers until one has answered, but only once for the same resolvers and default routes. */
  async #ask(routes: readonly HostRoute[]): Promise<void> {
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
