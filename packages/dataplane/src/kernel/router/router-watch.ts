/** Keeps checking that a gateway's networks lie behind its router, and that the router has its routes to the gateway. */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { type Fault, fault } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import { type Cidr, formatAddress, formatCidr, type IpAddress } from "../../base/addresses/cidr.ts";
import { readArpTable } from "../../base/linux/arp-table.ts";
import { LastFailure, type Log } from "../../base/linux/log.ts";
import type { DeleteFlows } from "../../base/linux/netlink/conntrack.ts";
import type { StateDir } from "../../base/linux/state-dir.ts";
import { ROUTER_WATCH_TIMING } from "../../base/timing/diagnose.ts";
import type { OwnNetwork, RouteTable } from "../../plan/contract/route-table.ts";
import type { HostInfo } from "../../plan/desired/host-info.ts";
import { ROUTER_FILE, type RouterFindings, readRouterFindings } from "../reconcile/state-files.ts";
import { askRouter } from "./probes.ts";
import { type Questions, questionsOf } from "./questions.ts";
import { provenByTraffic } from "./traffic-proofs.ts";

export interface RouterWatchOptions {
  readonly state: StateDir;
  readonly log: Log;
  readonly deleteFlows: DeleteFlows;
  /** Called when {@link RouterWatch.refused} changes. */
  readonly onChange: () => void;
}

export class RouterWatch {
  readonly #options: RouterWatchOptions;
  readonly #lastFailure = new LastFailure();
  #questions: Questions | undefined;
  #rounds: AbortController | undefined;
  /** When this host last got another address beside the router. */
  #movedAtMs = -Infinity;
  /** Its address before that. The kernel still tracks connections from there, and they are no other machine's. */
  #formerAddresses: readonly IpAddress[] = [];
  /** The ranges that need no more probes, because a machine has answered or a connection has worked. */
  #proven = new Set<string>();
  /** The ranges that the last round has not confirmed. */
  #doubted = new Set<string>();
  /** The doubted ranges for which no traffic was found either. */
  #wrong = new Set<string>();
  /** Older connections prove nothing about a route that the router has lost. */
  readonly #everRouted = new Set<string>();
  /** The networks whose traffic would leave the site unencrypted. */
  refused: RouterFindings["refused"] = [];

  constructor(options: RouterWatchOptions) {
    this.#options = options;
  }

  async recall(): Promise<void> {
    const { proven, refused } = await readRouterFindings(this.#options.state);
    this.#proven = new Set(proven);
    this.refused = refused;
  }

  follow(table: RouteTable, host: HostInfo): void {
    const questions = questionsOf(table, host);
    if (isDeepStrictEqual(questions, this.#questions) && (questions !== undefined || this.refused.length === 0)) return;
    this.stop();
    // Routes to this host's former address prove nothing.
    if (this.#questions && questions && this.#questions.router.via.value !== questions.router.via.value) {
      this.#proven.clear();
      this.#movedAtMs = performance.now();
      this.#formerAddresses = [this.#questions.router.via];
    }
    this.#questions = questions;
    this.#rounds = new AbortController();
    const distant = questions?.distant.map(({ real }) => formatCidr(real)) ?? [];
    void this.#conclude(this.refused.filter(({ destination }) => distant.includes(destination)));
    if (questions !== undefined) void this.#repeat(questions, this.#rounds.signal);
  }

  stop(): void {
    this.#rounds?.abort();
  }

  /** The destinations that the router does not pass to this host. */
  get missingRoutes(): Cidr[] {
    return this.#questions?.destinations.filter(this.#isWrong) ?? [];
  }

  get faults(): Fault<"network_unanswered" | "router_route_missing">[] {
    if (this.#questions === undefined) return [];
    const { router, distant, internetClients, isAtItsSite } = this.#questions;
    const at = { router: router.address, via: formatAddress(router.via) };
    const destinations = this.missingRoutes.map(formatCidr).join(" ");
    const unmasqueraded = this.#questions.unmasqueraded.map(formatCidr).join(" ");
    return [
      ...distant
        .filter(({ real }) => isAtItsSite && this.#isWrong(real))
        .map((one) => fault("network_unanswered", factsOf(one, this.#questions as Questions))),
      ...(destinations === ""
        ? []
        : [fault("router_route_missing", { cause: "sites", destinations, unmasqueraded, ...at })]),
      ...internetClients
        .filter(this.#isWrong)
        .map((lan) => fault("router_route_missing", { cause: "internet", lan: formatCidr(lan), ...at })),
    ];
  }

  readonly #isWrong = (cidr: Cidr): boolean => this.#wrong.has(formatCidr(cidr));

  async #repeat(questions: Questions, signal: AbortSignal): Promise<void> {
    const { soonestMs, latestMs, shareOfAge, afterMoveMs } = ROUTER_WATCH_TIMING;
    let wasRightAt = performance.now();
    while (!signal.aborted) {
      const isSettled = await this.#round(questions, signal).catch((error: unknown) => {
        if (!signal.aborted && this.#lastFailure.isNew(messageOf(error)))
          this.#options.log.warn({ reason: messageOf(error) }, "router_not_probed");
        return false;
      });
      // Somebody is probably still at work on a fresh fault.
      const isLasting = isSettled && performance.now() - this.#movedAtMs > afterMoveMs;
      const pauseMs = isLasting ? latestMs : Math.max(soonestMs, (performance.now() - wasRightAt) * shareOfAge);
      await sleep(Math.min(pauseMs, latestMs), undefined, { signal, ref: false }).catch(() => {});
      if (isSettled) wasRightAt = performance.now();
    }
  }

  /** Returns true if no doubt is left. */
  async #round(questions: Questions, signal: AbortSignal): Promise<boolean> {
    const { router } = questions;
    const isOpen = (cidr: Cidr): boolean => !this.#proven.has(formatCidr(cidr));
    const distant = questions.distant.map(({ real }) => real).filter(isOpen);
    const destinations = questions.destinations.filter(isOpen);
    const clients = questions.internetClients.filter(isOpen);
    // A route is reported only after two rounds. The traffic is read first, so that a new route is not taken for the PCs'.
    const suspects = [...distant, ...clients, ...destinations.filter((one) => this.#doubted.has(formatCidr(one)))];
    const provable = suspects.filter((one) => !this.#everRouted.has(formatCidr(one)));
    const own = [...questions.own, ...this.#formerAddresses];
    const used =
      provable.length > 0
        ? await provenByTraffic({ ...questions, own }, provable, this.#options.deleteFlows)
        : undefined;
    const mac = readArpTable().find(({ address, link }) => address === router.address && link === router.link)?.mac;
    if (mac === undefined) return false;
    const { isRouterVisible, confirmed } = await askRouter(router, mac, { distant, destinations }, signal);
    signal.throwIfAborted();
    for (const one of confirmed) (distant.includes(one) ? this.#proven : this.#everRouted).add(formatCidr(one));
    for (const one of used ?? []) if (!confirmed.has(one)) this.#proven.add(formatCidr(one));
    const unanswered = isRouterVisible ? [...distant, ...destinations].filter((one) => !confirmed.has(one)) : [];
    const doubted = [...unanswered, ...clients].filter(isOpen);
    this.#doubted = new Set(doubted.map(formatCidr));
    this.#wrong = new Set(doubted.filter((one) => suspects.includes(one)).map(formatCidr));
    // A router that has gone silent does not end a refusal.
    const wasRefused = (cidr: Cidr) => this.refused.some(({ destination }) => destination === formatCidr(cidr));
    const refused = questions.distant.filter(({ real }) => isOpen(real) && (this.#isWrong(real) || wasRefused(real)));
    await this.#conclude(questions.isAtItsSite ? [] : refused.map((one) => factsOf(one, questions)));
    // Silence settles nothing: a router limits the rate of its errors, so it may answer in the next round.
    return doubted.length === 0 && [...distant, ...destinations].every((one) => confirmed.has(one) || !isOpen(one));
  }

  async #conclude(refused: RouterFindings["refused"]): Promise<void> {
    const { distant = [], destinations = [], internetClients = [] } = this.#questions ?? {};
    const current = [...distant.map(({ real }) => real), ...destinations, ...internetClients].map(formatCidr);
    this.#proven = this.#proven.intersection(new Set(current));
    const hasChanged = !isDeepStrictEqual(refused, this.refused);
    this.refused = refused;
    if (hasChanged) this.#options.onChange();
    const isEmpty = this.#proven.size + refused.length === 0;
    await this.#options.state.save(
      ROUTER_FILE,
      isEmpty ? undefined : JSON.stringify({ proven: [...this.#proven], refused }),
    );
  }
}

function factsOf({ real, seen }: OwnNetwork, { router }: Questions): RouterFindings["refused"][number] {
  return {
    destination: formatCidr(real),
    network: formatCidr(seen),
    lan: formatCidr(router.subnet),
    router: router.address,
  };
}
