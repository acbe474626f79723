/** Runs the dnsmasq that answers the clients, and those behind it. */
import { isDeepStrictEqual } from "node:util";
import { type Fault, fault } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../base/linux/log.ts";
import type { Runner } from "../base/linux/runner.ts";
import { DNSMASQ_GROUP_TIMING } from "../base/timing/resolver.ts";
import type { ResolverSettings } from "./configuration.ts";
import { dnsmasqSetups } from "./configuration.ts";
import type { DnsmasqProgram } from "./dnsmasq.ts";
import { Dnsmasq, findDnsmasq, removeDnsmasqRemains } from "./dnsmasq.ts";
import { startResponders } from "./responders.ts";

/** Call one method at a time. */
export class DnsmasqGroup {
  readonly #runner: Runner;
  readonly #log: Log;
  readonly #responders = startResponders();
  readonly #byName = new Map<string, Dnsmasq>();
  #program: DnsmasqProgram | undefined;
  /** When to end the processes that are no longer needed, including those of a former data plane. */
  #sweepAt = Number.POSITIVE_INFINITY;
  /** The settings that all processes have. Undefined after a failure. */
  #served: ResolverSettings | undefined;
  #failure: { readonly fault: Fault<"resolver_failed">; readonly at: number } | undefined;

  constructor(runner: Runner, log: Log) {
    this.#runner = runner;
    this.#log = log;
  }

  /** Why the last attempt to start or to configure a process failed. */
  get fault(): Fault<"resolver_failed"> | undefined {
    return this.#failure?.fault;
  }

  /** Makes the processes serve these settings, and restarts those that have exited. Cheap for equal settings. */
  async serve(settings: ResolverSettings): Promise<void> {
    for (const [name, dnsmasq] of this.#byName) {
      const reason = dnsmasq.takeLoss();
      if (reason === undefined) continue;
      this.#log.error({ process: name, reason }, "resolver_died");
      this.#served = undefined;
    }
    if (performance.now() >= this.#sweepAt) {
      this.#sweepAt = Number.POSITIVE_INFINITY;
      await removeDnsmasqRemains([...this.#byName.keys()]);
    }
    if (isDeepStrictEqual(settings, this.#served)) {
      this.#served = settings;
      return;
    }
    if (this.#failure !== undefined && performance.now() - this.#failure.at < DNSMASQ_GROUP_TIMING.retryAfterMs) return;
    const found = await this.#configure(settings).catch((error: unknown) =>
      fault("resolver_failed", { cause: "not_started", error: messageOf(error) }),
    );
    if (found !== undefined && this.#failure === undefined) this.#log.error(found.facts, "resolver_failed");
    this.#failure = found && { fault: found, at: performance.now() };
    this.#served = found ? undefined : settings;
    if (found !== undefined) this.#program = undefined;
  }

  /** Leaves the processes running without supervision. */
  release(): void {
    for (const socket of this.#responders) socket.close();
    for (const dnsmasq of this.#byName.values()) dnsmasq.release();
  }

  async #configure(settings: ResolverSettings): Promise<Fault<"resolver_failed"> | undefined> {
    this.#program ??= await findDnsmasq(this.#runner);
    const program = this.#program;
    if (program === undefined) return fault("resolver_failed", { cause: "no_program" });
    const setups = dnsmasqSetups(settings, program.minorVersion);
    for (const { name, options, files } of setups) {
      const dnsmasq = this.#byName.get(name) ?? new Dnsmasq(name, options);
      this.#byName.set(name, dnsmasq);
      await dnsmasq.serve(program, files);
    }
    for (const [name, dnsmasq] of this.#byName) {
      if (setups.some((setup) => setup.name === name)) continue;
      dnsmasq.release();
      this.#byName.delete(name);
    }
    this.#sweepAt = performance.now() + DNSMASQ_GROUP_TIMING.retireAfterMs;
    return undefined;
  }
}
