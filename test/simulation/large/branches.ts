/** A chain of shops: one to three hosts can be dialled, and all others are behind NAT. Sites fail and return during a day. */
import type { Effect } from "@arctic/core";
import { isDown } from "../../../packages/controlplane/src/records/state-report.ts";
import type { RunResult } from "../checkers.ts";
import { noFaults } from "../faults.ts";
import { type Host, SimulatedCluster } from "./cluster.ts";

export const BRANCHES =
  "all but one to three hosts are behind NAT; for a day, live sites stay up and dead sites are reported";

const MINUTE_MS = 60_000;
/** Each site must know of a failure, a return or a change within this time. */
const NOTICED_WITHIN_MS = MINUTE_MS;
/** A hub that has restarted first waits for all of its branches. */
const AFTER_RESTART_MS = 3 * MINUTE_MS;
const JOIN_EVERY_MS = 10;
const EVENT_EVERY_MS = 45 * MINUTE_MS;
/** Each check reads the views of the hubs, and of this many branches. */
const OBSERVERS = 4;
/** A branch tries each new neighbour on the rings, which change by about one in an hour. */
const MOST_FUTILE_DIALS = { first: 150, perHour: 4 } as const;

export function runBranches(seed: number, size: number, hours = 24): RunResult {
  const chain = new Chain(seed, size);
  chain.play(hours);
  return { violations: [...chain.violations], counts: noFaults(), convergedAfterMs: 0 };
}

class Chain {
  readonly violations = new Set<string>();
  readonly #cluster: SimulatedCluster;
  readonly #hubs: readonly Host[];
  readonly #branches: readonly Host[];
  readonly #futileDials = new Map<Host, number>();
  /** True while no site fails or returns. */
  #isCalm = false;
  #changes = 0;

  constructor(seed: number, size: number) {
    this.#cluster = new SimulatedCluster(size, seed);
    const { hosts } = this.#cluster;
    const hubCount = Math.min(size, 1 + ((seed - 1) % 3));
    this.#hubs = hosts.slice(0, hubCount);
    this.#branches = hosts.slice(hubCount);
    for (const branch of this.#branches) branch.isBehindNat = true;
    this.#cluster.onStep = (host, effects) => {
      for (const effect of effects) this.#watch(host, effect);
    };
  }

  play(hours: number): void {
    const cluster = this.#cluster;
    const [hq, ...others] = cluster.hosts as [Host, ...Host[]];
    // Each host dials headquarters once, as when it joins.
    cluster.runFor(2500);
    for (const host of others) {
      cluster.feed(host, { type: "call", peer: hq.identity.peerId, call: "join", body: "{}" });
      cluster.runFor(JOIN_EVERY_MS);
    }
    this.#settle("the start", AFTER_RESTART_MS);
    const events = this.#branches.length === 0 ? [] : this.#events();
    const endsAt = cluster.now + hours * 60 * MINUTE_MS;
    const first = Math.floor(cluster.random.next() * events.length);
    for (let turn = first; cluster.now < endsAt; turn += 1) {
      this.#stayCalm(Math.min(EVENT_EVERY_MS, (hours * 60 * MINUTE_MS) / (events.length + 1)));
      events[turn % events.length]?.();
    }
    const most = MOST_FUTILE_DIALS.first + MOST_FUTILE_DIALS.perHour * hours;
    const worst = Math.max(0, ...this.#branches.map((branch) => this.#futileDials.get(branch) ?? 0));
    if (worst > most)
      this.violations.add(`a branch has dialled other branches ${worst} times, and ${most} are allowed`);
  }

  #events(): (() => void)[] {
    const cluster = this.#cluster;
    const some = (count: number) => this.#someBranches(count);
    const hub = () => cluster.random.pick(this.#hubs) as Host;
    return [
      () => this.#outage("a branch loses its power", some(1), (host) => cluster.kill(host)),
      () => this.#change(),
      () => this.#outage("a branch's agent stops", some(1), (host) => cluster.stop(host)),
      () => this.#restartBranch(),
      () =>
        this.#outage("half of the branches lose their power", some(this.#branches.length / 2), (host) =>
          cluster.kill(host),
        ),
      () => this.#restartHub(hub()),
      () => this.#hubs.length > 1 && this.#outage("a hub loses its power", [hub()], (host) => cluster.kill(host)),
    ];
  }

  #outage(what: string, hosts: readonly Host[], fail: (host: Host) => void): void {
    for (const host of hosts) fail(host);
    this.#settle(what, NOTICED_WITHIN_MS);
    this.#change();
    for (const host of hosts) this.#cluster.restart(host);
    this.#settle(`${what}, and the return`, NOTICED_WITHIN_MS);
  }

  /** A branch dies while the hub is off, so that the hub never sees its link end. */
  #restartHub(hub: Host): void {
    const dead = this.#someBranches(1);
    for (const host of [hub, ...dead]) this.#cluster.kill(host);
    this.#cluster.restart(hub);
    this.#settle("a hub restarts", AFTER_RESTART_MS);
    for (const host of dead) this.#cluster.restart(host);
    this.#settle("a hub restarts, and a branch returns", NOTICED_WITHIN_MS);
  }

  #restartBranch(): void {
    const [branch] = this.#someBranches(1) as [Host];
    const before = this.#futileDials.get(branch) ?? 0;
    this.#cluster.stop(branch);
    this.#cluster.restart(branch);
    this.#settle("a branch restarts", NOTICED_WITHIN_MS);
    const dials = (this.#futileDials.get(branch) ?? 0) - before;
    if (dials > MOST_FUTILE_DIALS.perHour) this.violations.add("after a restart, a branch dials the other branches");
  }

  #change(): void {
    const running = this.#cluster.hosts.filter(({ isUp }) => isUp);
    const writer = this.#cluster.random.pick(running) as Host;
    const id = writer.identity.peerId;
    const bodyAt = ({ node }: Host) => node.registry.live("peer").find((record) => record.id === id)?.body;
    this.#changes += 1;
    const description = `change ${this.#changes}`;
    this.#cluster.feed(writer, { type: "write", kind: "peer", id, body: { ...bodyAt(writer), description } });
    this.#cluster.runFor(NOTICED_WITHIN_MS);
    if (running.some((host) => bodyAt(host)?.description !== description))
      this.violations.add("a change does not arrive");
  }

  #settle(what: string, ms: number): void {
    this.#cluster.runFor(ms);
    this.#checkViews(`after "${what}"`);
  }

  #stayCalm(ms: number): void {
    this.#isCalm = true;
    for (let passedMs = 0; passedMs < ms; passedMs += MINUTE_MS) {
      this.#cluster.runFor(MINUTE_MS);
      this.#checkViews("in a calm period");
    }
    this.#isCalm = false;
  }

  #checkViews(when: string): void {
    const { hosts } = this.#cluster;
    for (const observer of [...this.#hubs, ...this.#someBranches(OBSERVERS)].filter(({ isUp }) => isUp))
      for (const { identity, isUp } of hosts) {
        const view = observer.node.peers.get(identity.peerId);
        if (view === undefined) continue;
        if (isDown(view) === isUp) this.violations.add(`${when}, a ${isUp ? "live site is down" : "dead site is up"}`);
        else if (isUp && view.reachedBy === 0) this.violations.add(`${when}, a site is up without evidence`);
      }
  }

  #watch(host: Host, effect: Effect): void {
    if (effect.type === "dial" && this.#cluster.hostAt(effect.address)?.isBehindNat)
      this.#futileDials.set(host, (this.#futileDials.get(host) ?? 0) + 1);
    if (!this.#isCalm || effect.type !== "notify") return;
    if (effect.notice.type === "peer_unreachable") this.violations.add("a host warns about a live site");
    const isAlone =
      effect.notice.type === "peer_unlinked" && host.node.peers.list().every(({ link }) => link === undefined);
    if (isAlone) this.violations.add("a branch's only link is closed");
  }

  #someBranches(count: number): Host[] {
    const drawn = this.#branches.map((branch) => ({ branch, order: this.#cluster.random.next() }));
    return drawn
      .sort((a, b) => a.order - b.order)
      .slice(0, Math.ceil(count))
      .map(({ branch }) => branch);
  }
}
