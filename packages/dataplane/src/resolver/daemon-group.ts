/** Runs the resolver's processes: dnsmasq, and the DNS proxy behind it. */
import { isDeepStrictEqual } from "node:util";
import { type Fault, fault } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../base/linux/log.ts";
import type { Runner } from "../base/linux/runner.ts";
import { DAEMON_TIMING } from "../base/timing/resolver.ts";
import { daemonSetups, type Programs, type ResolverSettings } from "./configuration.ts";
import { Daemon, findPrograms, removeDaemons } from "./daemon.ts";

/** Call one method at a time. */
export class DaemonGroup {
  readonly #runner: Runner;
  readonly #log: Log;
  readonly #byName = new Map<string, Daemon>();
  #programs: Programs | undefined;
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
    for (const [name, daemon] of this.#byName) {
      const reason = daemon.takeLoss();
      if (reason === undefined) continue;
      this.#log.error({ process: name, reason }, "resolver_died");
      this.#served = undefined;
    }
    if (performance.now() >= this.#sweepAt) {
      this.#sweepAt = Number.POSITIVE_INFINITY;
      await removeDaemons([...this.#byName.keys()]);
    }
    if (isDeepStrictEqual(settings, this.#served)) {
      this.#served = settings;
      return;
    }
    if (this.#failure !== undefined && performance.now() - this.#failure.at < DAEMON_TIMING.retryAfterMs) return;
    const found = await this.#configure(settings).catch((error: unknown) =>
      fault("resolver_failed", { cause: "not_started", error: messageOf(error) }),
    );
    if (found !== undefined && this.#failure === undefined) this.#log.error(found.facts, "resolver_failed");
    this.#failure = found && { fault: found, at: performance.now() };
    this.#served = found ? undefined : settings;
    if (found !== undefined) this.#programs = undefined;
  }

  /** Leaves the processes running without supervision. */
  release(): void {
    for (const daemon of this.#byName.values()) daemon.release();
  }

  async #configure(settings: ResolverSettings): Promise<Fault<"resolver_failed"> | undefined> {
    this.#programs ??= await findPrograms(this.#runner);
    const programs = this.#programs;
    if (programs === undefined) return fault("resolver_failed", { cause: "no_program" });
    const setups = daemonSetups(settings, programs);
    for (const setup of setups) {
      const daemon = this.#byName.get(setup.name) ?? new Daemon(setup);
      this.#byName.set(setup.name, daemon);
      await daemon.serve(setup.files);
    }
    for (const [name, daemon] of this.#byName) {
      if (setups.some((setup) => setup.name === name)) continue;
      daemon.release();
      this.#byName.delete(name);
    }
    this.#sweepAt = performance.now() + DAEMON_TIMING.retireAfterMs;
    return undefined;
  }
}
