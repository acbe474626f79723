/** Runs the dnsmasq that answers the clients, and the translators behind it. */

import { type Fault, fault } from "@arctic/core/faults";
import { DNSMASQ_GROUP_TIMING } from "../base/timing/resolver.ts";
import { type Log, messageOf } from "../linux/log.ts";
import type { Runner } from "../linux/runner.ts";
import {
  FRONT_OPTIONS,
  type FrontInput,
  frontFiles,
  translatorFiles,
  translatorKeyOf,
  translatorOptions,
} from "./configuration.ts";
import { Dnsmasq, findDnsmasq, removeDnsmasqRemains } from "./dnsmasq.ts";

export type ResolverSettings = Omit<FrontInput, "translators">;

interface Translator {
  readonly address: string;
  readonly dnsmasq: Dnsmasq;
  /** When to stop the translator. Infinite while a domain needs it. */
  retiresAt: number;
}

/** Call one method at a time. */
export class DnsmasqGroup {
  readonly #runner: Runner;
  readonly #log: Log;
  readonly #front: Dnsmasq;
  readonly #translatorByKey = new Map<string, Translator>();
  #command: readonly string[] | undefined;
  /** The settings that all processes have. Undefined after a failure. */
  #served: ResolverSettings | undefined;
  #failure: { readonly fault: Fault<"resolver_failed">; readonly at: number } | undefined;

  constructor(runner: Runner, log: Log) {
    this.#runner = runner;
    this.#log = log;
    this.#front = this.#newDnsmasq("front", FRONT_OPTIONS);
  }

  /** Why the last attempt to start or to configure a process failed. */
  get fault(): Fault<"resolver_failed"> | undefined {
    return this.#failure?.fault;
  }

  /** Makes the processes serve these settings, and restarts those that have exited. Cheap for the same object. */
  async serve(settings: ResolverSettings): Promise<void> {
    await this.#retireTranslators(performance.now());
    if (settings === this.#served) return;
    if (this.#failure !== undefined && performance.now() - this.#failure.at < DNSMASQ_GROUP_TIMING.retryAfterMs) return;
    this.#served = settings;
    const found = await this.#configure(settings).catch((error: unknown) =>
      fault("resolver_failed", { cause: "not_started", error: messageOf(error) }),
    );
    if (found !== undefined && this.#failure === undefined) this.#log.error(found.facts, "resolver_failed");
    this.#failure = found && { fault: found, at: performance.now() };
    if (found === undefined) return;
    this.#served = undefined;
    this.#command = undefined;
  }

  async stop(): Promise<void> {
    await this.#front.stop();
    await this.#retireTranslators(Number.POSITIVE_INFINITY);
    await removeDnsmasqRemains();
  }

  async #configure(settings: ResolverSettings): Promise<Fault<"resolver_failed"> | undefined> {
    this.#command ??= await findDnsmasq(this.#runner);
    const command = this.#command;
    if (command === undefined) return fault("resolver_failed", { cause: "no_program" });
    const forwardsByKey = Map.groupBy(settings.plan.forwards, translatorKeyOf);
    for (const [key, forwards] of forwardsByKey) {
      if (key === undefined) continue;
      const translator = this.#translatorByKey.get(key) ?? this.#newTranslator(forwards[0]?.aliases ?? []);
      this.#translatorByKey.set(key, translator);
      translator.retiresAt = Number.POSITIVE_INFINITY;
      await translator.dnsmasq.serve(command, translatorFiles(forwards));
    }
    const translators = new Map([...this.#translatorByKey].map(([key, { address }]) => [key, address]));
    await this.#front.serve(command, frontFiles({ ...settings, translators }));
    for (const [key, translator] of this.#translatorByKey)
      if (!forwardsByKey.has(key))
        translator.retiresAt = Math.min(translator.retiresAt, performance.now() + DNSMASQ_GROUP_TIMING.retireAfterMs);
    return undefined;
  }

  async #retireTranslators(now: number): Promise<void> {
    for (const [key, { dnsmasq, retiresAt }] of this.#translatorByKey) {
      if (retiresAt > now) continue;
      this.#translatorByKey.delete(key);
      await dnsmasq.stop();
    }
  }

  #newTranslator(aliases: Parameters<typeof translatorOptions>[1]): Translator {
    const used = new Set([...this.#translatorByKey.values()].map(({ address }) => address));
    let number = 1;
    while (used.has(translatorAddress(number))) number += 1;
    const address = translatorAddress(number);
    const dnsmasq = this.#newDnsmasq(`translator-${number}`, translatorOptions(address, aliases));
    return { address, dnsmasq, retiresAt: Number.POSITIVE_INFINITY };
  }

  #newDnsmasq(name: string, options: readonly string[]): Dnsmasq {
    return new Dnsmasq(name, options, (reason) => {
      this.#log.error({ process: name, reason }, "resolver_died");
      this.#served = undefined;
    });
  }
}

const translatorAddress = (number: number): string => `127.61.${number >> 8}.${number & 0xff}`;
