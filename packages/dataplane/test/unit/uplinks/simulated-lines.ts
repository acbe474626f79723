import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import type { Probe } from "../../../src/paths/uplinks/health.ts";
import { UplinkSelector } from "../../../src/paths/uplinks/selector.ts";

export interface SimulatedLine {
  readonly name: string;
  readonly isBackup?: boolean;
  rttMs: number;
  jitterMs?: number;
  /** The loss rate of a round trip. */
  loss?: number;
  isDead?: boolean;
  blocksUdp?: boolean;
}

export interface SimulatedPeer {
  isDead?: boolean;
  /** Whether the peer's firewall drops UDP probes. */
  blocksUdp?: boolean;
  /** The peer answers nothing before this time, and then answers everything that was queued. */
  busyUntil?: number;
  /** The only uplink that the peer's NAT admits. */
  onlyFrom?: string;
}

/** A selector on virtual time. Tests change the uplinks and the peers between runs. */
export class SimulatedLines {
  readonly selector: UplinkSelector;
  readonly random: Random;
  now = 0;
  isBusy = true;
  /** Each change of the best uplink. */
  readonly moves: string[] = [];
  /** The bytes on each uplink, including Ethernet and IPv6 headers. */
  readonly bytesByLine = new Map<string, number>();
  readonly #lines: readonly SimulatedLine[];
  readonly #peers: readonly SimulatedPeer[];
  #answers: { readonly at: number; readonly take: () => void }[] = [];

  constructor(seed: number, lines: readonly SimulatedLine[], peers: readonly SimulatedPeer[] = [{}]) {
    this.#lines = lines;
    this.#peers = peers;
    this.random = createRandom(seed);
    this.selector = new UplinkSelector(lines.map(({ name, isBackup = false }) => ({ name, isBackup })));
    for (const monitor of [this.selector.udp, this.selector.tcp]) monitor.setTargets(peers.map((_, at) => String(at)));
  }

  get best(): string | undefined {
    return this.selector.usable[0]?.name;
  }

  get states(): string[] {
    return this.selector.uplinks.map(({ state }) => state);
  }

  /** Runs for `limitMs`, or until the condition holds. Returns the elapsed time. */
  run(limitMs: number, until: () => boolean = () => false): number {
    const startedAt = this.now;
    const present = new Set(this.#lines.map(({ name }) => name));
    while (this.now - startedAt < limitMs && !until()) {
      this.now = this.selector.udp.dueAt;
      for (const { take } of this.#answers.filter(({ at }) => at <= this.now).sort((a, b) => a.at - b.at)) take();
      this.#answers = this.#answers.filter(({ at }) => at > this.now);
      const before = this.best;
      const probes = this.selector.advance(present, this.isBusy, this.now);
      for (const kind of ["udp", "tcp"] as const) for (const probe of probes[kind]) this.#send(kind, probe);
      if (before !== undefined && this.best !== before) this.moves.push(this.best ?? "");
    }
    return this.now - startedAt;
  }

  #send(kind: "udp" | "tcp", probe: Probe): void {
    const line = this.#lines.find(({ name }) => name === probe.uplink);
    const peer = this.#peers[Number(probe.target)];
    if (line === undefined || peer === undefined) return;
    this.bytesByLine.set(line.name, (this.bytesByLine.get(line.name) ?? 0) + (kind === "udp" ? 188 : 360));
    if (line.isDead || peer.isDead || (peer.onlyFrom ?? line.name) !== line.name) return;
    if ((kind === "udp" && (line.blocksUdp || peer.blocksUdp)) || this.random.next() < (line.loss ?? 0)) return;
    const oneWayMs = (line.rttMs + this.random.next() * (line.jitterMs ?? 2)) / 2;
    const at = Math.max(this.now + oneWayMs, peer.busyUntil ?? 0) + oneWayMs;
    this.#answers.push({ at, take: () => this.selector[kind].receive(probe, at) });
  }
}
