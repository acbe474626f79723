import { PathModel } from "../../../src/paths/activity/path-model.ts";
import { RepairedPath } from "../../../src/paths/repair/repaired-path.ts";
import { randomFrom } from "../pegasus/lines/simulated-network.ts";

/** Simulates one direction of a WAN path with loss repair at its sender. Virtual time advances in 1 ms steps. */

/**
 * A `policer` drops a packet that needs more tokens than the bucket has. A `debt policer` drops any packet while the
 * bucket is overdrawn. A `queue` delays packets, and drops its tail. `depthMs` is the size of the bucket or the queue.
 */
export interface Bottleneck {
  readonly kind: "policer" | "debt policer" | "queue";
  readonly bytesPerMs: number;
  readonly depthMs: number;
}

export interface Wan {
  readonly roundTripMs: number;
  /** The fractions of packets that are lost at random, towards the peer and on the return path. */
  readonly loss?: number;
  readonly returnLoss?: number;
  /** The loss to the peer comes in bursts of this mean length. */
  readonly burstMs?: number;
  readonly bottleneck?: Bottleneck;
  /** The queue that cross traffic builds. While the queue is full, it drops a fifth of the packets. */
  readonly foreignQueue?: (now: number) => { readonly ms: number; readonly isFull: boolean };
  readonly peer?: "on its backup" | "blocks UDP";
}

export interface Flow {
  /** A `neighbour` shares the path, but does not pass through Arctic. */
  readonly via: "tunnel" | "link" | "neighbour";
  readonly everyMs: number;
  /** A packet's size on the wire. */
  readonly bytes: number;
  /** The number of packets that are sent back to back each time. */
  readonly packets?: number;
}

export interface Outcome {
  /** For each flow, the fraction of its packets for which neither the original nor a duplicate arrived. */
  readonly losses: readonly number[];
  readonly userBytes: number;
  /** The bytes of probes and their answers. */
  readonly probeBytes: number;
  readonly duplicateBytes: number;
  /** The fraction of the time during which the path needed duplicates. */
  readonly repairedShare: number;
  /** The time from the first lost packet until the path needed duplicates. */
  readonly reactionMs: number;
}

const SURVEY_EVERY_MS = 500;
const SAMPLE_EVERY_MS = 100;
const PROBE_BYTES = 70;
const ANSWER_BYTES = 90;
const TUNNEL_HEADER_BYTES = 100;
const TCP_HEADER_BYTES = 60;
const SMALL_PACKET_BYTES = 1_000;

export class SimulatedPath {
  readonly #activity = new PathModel();
  readonly path = new RepairedPath(this.#activity, 0);
  readonly #seed: number;
  readonly #hasRepair: boolean;
  readonly #randomByPurpose = new Map<string, (below: number) => number>();
  readonly #tasksByTime = new Map<number, (() => void)[]>();
  readonly #tunnel = { packetsOut: 0, bytesOut: 0, packetsIn: 0, bytesIn: 0 };
  readonly #peerCounts = { probes: 0, tunnel: 0 };
  #link = { bytes: 0, resent: 0, queueMs: 0 };
  #wan: Wan = { roundTripMs: 0 };
  #tally = emptyTally();
  #now = 0;
  #probeDueAt = 0;
  #isLogging = false;
  #isInBurst = false;
  /** The bytes in the bottleneck's queue, or the tokens that its bucket lacks. */
  #backlogBytes = 0;

  /**
   * @param hasRepair if false, the sender sends neither probes nor duplicates. The original packets suffer the same
   * random loss either way.
   */
  constructor(seed: number, hasRepair = true) {
    this.#seed = seed;
    this.#hasRepair = hasRepair;
  }

  run(seconds: number, wan: Wan, flows: readonly Flow[]): Outcome {
    this.#wan = wan;
    const tally = emptyTally();
    this.#tally = tally;
    const counts = flows.map((flow, index) => ({
      flow,
      purposes: { jitter: `jitter ${index}`, loss: `flow ${index}` },
      dueAt: this.#now,
      sent: 0,
      lost: 0,
    }));
    for (const until = this.#now + seconds * 1000; this.#now < until; this.#now += 1) {
      this.#stepWan();
      const hasRunTasks = this.#runTasks();
      for (const count of counts) {
        if (this.#now < count.dueAt) continue;
        // Jitter keeps the flows from locking to each other's phase.
        count.dueAt += count.flow.everyMs * (0.5 + this.#random(count.purposes.jitter));
        for (let packet = 0; packet < (count.flow.packets ?? 1); packet += 1) {
          count.sent += 1;
          this.#sendPacket(count.flow, count.purposes.loss, () => (count.lost += 1));
        }
      }
      if (this.#hasRepair) this.#stepRepair(hasRunTasks);
    }
    return {
      losses: counts.map(({ sent, lost }) => lost / sent),
      userBytes: tally.userBytes,
      probeBytes: tally.probeBytes,
      duplicateBytes: tally.duplicateBytes,
      repairedShare: tally.repairedMs / (seconds * 1000),
      reactionMs: tally.repairedAt - tally.firstLossAt,
    };
  }

  #stepWan(): void {
    const { bottleneck, burstMs, loss = 0 } = this.#wan;
    this.#backlogBytes = Math.max(0, this.#backlogBytes - (bottleneck?.bytesPerMs ?? 0));
    if (burstMs === undefined) return;
    const meanMs = this.#isInBurst ? burstMs : (burstMs * (1 - loss)) / loss;
    if (this.#random("bursts") < 1 / meanMs) this.#isInBurst = !this.#isInBurst;
  }

  /** Returns whether any task was due. */
  #runTasks(): boolean {
    const tasks = this.#tasksByTime.get(this.#now);
    if (tasks === undefined) return false;
    this.#tasksByTime.delete(this.#now);
    for (const task of tasks) task();
    return true;
  }

  /** Like the data plane, this advances the path only after an input, and when a probe is due. */
  #stepRepair(hasInput: boolean): void {
    const { path } = this;
    const now = this.#now;
    const { bytes, resent, queueMs } = this.#link;
    const isSampled = now % SAMPLE_EVERY_MS === 0 && bytes + resent > 0;
    const isSurveyed = now % SURVEY_EVERY_MS === 0;
    if (isSampled) {
      const baseMs = this.#wan.roundTripMs;
      const kind = { carriesSmallFlows: true, isBacklogged: false, segmentBytes: 1_400 };
      this.#activity.noteProxied({ sent: bytes, received: 0, isInteractive: false }, now);
      path.noteLink({ ...kind, bytes, resent, baseMs, roundTripMs: baseMs + queueMs }, now);
      this.#link = { bytes: 0, resent: 0, queueMs };
    }
    if (isSurveyed) {
      this.#activity.noteTunnel({ ...this.#tunnel }, now);
      path.survey(true, now);
      this.#isLogging = path.loss.needsDuplicates;
    }
    if (hasInput || isSampled || isSurveyed || now >= this.#probeDueAt) {
      for (const { number, paddedBytes } of path.loss.advance(now)) this.#sendProbe(number, paddedBytes);
      this.#probeDueAt = path.loss.dueAt(now);
    }
    if (!path.loss.needsDuplicates) return;
    this.#tally.repairedMs += 1;
    this.#tally.repairedAt = Math.min(this.#tally.repairedAt, now);
  }

  #sendPacket({ via, bytes }: Flow, purpose: string, countLoss: () => void): void {
    const originalMs = this.#transmit(bytes, purpose);
    const settle = (queueMs: number | undefined): void => {
      if (queueMs === undefined) {
        countLoss();
        this.#tally.firstLossAt = Math.min(this.#tally.firstLossAt, this.#now);
        if (via === "link") this.#link.resent += 1;
      } else if (via === "tunnel") this.#peerCounts.tunnel += 1;
      else if (via === "link") this.#link.queueMs = queueMs;
    };
    if (via === "link") this.#link.bytes += bytes - TCP_HEADER_BYTES;
    if (via === "tunnel") {
      this.#tunnel.packetsOut += 1;
      this.#tunnel.bytesOut += bytes - TUNNEL_HEADER_BYTES;
    }
    if (via !== "neighbour") this.#tally.userBytes += bytes;
    const isLogged = this.#isLogging && (via === "link" || (via === "tunnel" && bytes <= SMALL_PACKET_BYTES));
    if (!isLogged || originalMs !== undefined) settle(originalMs);
    if (!isLogged) return;
    this.#after(this.path.delayMs, () => {
      const duplicateMs = this.path.admit(bytes, this.#now) ? this.#sendDuplicate(bytes) : undefined;
      if (originalMs === undefined) settle(duplicateMs);
    });
  }

  #sendDuplicate(bytes: number): number | undefined {
    this.#tally.duplicateBytes += bytes;
    this.path.noteDuplicates(bytes);
    return this.#transmit(bytes, "duplicates");
  }

  #sendProbe(number: number, paddedBytes: number): void {
    const { peer, returnLoss = 0, roundTripMs } = this.#wan;
    const bytes = PROBE_BYTES + paddedBytes;
    this.#tally.probeBytes += bytes;
    const queueMs = this.#transmit(bytes, "probes");
    if (queueMs === undefined || peer === "blocks UDP") return;
    this.#peerCounts.probes += 1;
    this.#tally.probeBytes += ANSWER_BYTES;
    if (this.#random("answers") < returnLoss) return;
    const counts = { ...this.#peerCounts, isBackup: peer === "on its backup" };
    const tunnelSent = this.path.watchesTunnel ? this.#tunnel.packetsOut : undefined;
    const answer = { number, delayMs: roundTripMs + queueMs + this.#random("delays"), counts };
    this.#after(roundTripMs + queueMs, () => this.path.loss.receive(answer, tunnelSent, this.#now));
  }

  /** Returns the packet's queueing delay, or undefined if it is lost. */
  #transmit(bytes: number, purpose: string): number | undefined {
    const { loss = 0, burstMs, bottleneck, foreignQueue } = this.#wan;
    const { ms: foreignMs = 0, isFull = false } = foreignQueue?.(this.#now) ?? {};
    if (burstMs === undefined ? this.#random(purpose) < loss : this.#isInBurst) return undefined;
    if (isFull && this.#random("foreign queue") < 0.2) return undefined;
    if (bottleneck === undefined) return foreignMs;
    const { kind, bytesPerMs, depthMs } = bottleneck;
    if (this.#backlogBytes + (kind === "debt policer" ? 0 : bytes) > bytesPerMs * depthMs) return undefined;
    this.#backlogBytes += bytes;
    return foreignMs + (kind === "queue" ? this.#backlogBytes / bytesPerMs : 0);
  }

  #after(ms: number, task: () => void): void {
    const at = this.#now + Math.max(1, Math.round(ms));
    const tasks = this.#tasksByTime.get(at);
    if (tasks === undefined) this.#tasksByTime.set(at, [task]);
    else tasks.push(task);
  }

  /**
   * Each purpose has its own random sequence, so that probes and duplicates do not change which originals are lost.
   */
  #random(purpose: string): number {
    let next = this.#randomByPurpose.get(purpose);
    if (next === undefined) {
      next = randomFrom(this.#seed + Buffer.from(purpose).reduce((hash, byte) => (hash * 31 + byte) % 1e9, 0));
      this.#randomByPurpose.set(purpose, next);
    }
    return next(2 ** 32) / 2 ** 32;
  }
}

const emptyTally = () => ({
  userBytes: 0,
  probeBytes: 0,
  duplicateBytes: 0,
  repairedMs: 0,
  repairedAt: Number.POSITIVE_INFINITY,
  firstLossAt: Number.POSITIVE_INFINITY,
});
