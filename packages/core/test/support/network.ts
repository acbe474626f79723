import { admissionOf, bytesOf, clusterOf, NOW } from "@arctic/testkit/core/fixtures.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import type { Millis } from "../../src/base/time.ts";
import type { OperatorKey } from "../../src/identity/identity.ts";
import type { Step } from "../../src/node/contract/cluster-node.ts";
import type { Effect } from "../../src/node/contract/effect.ts";
import type { Input, LinkId } from "../../src/node/contract/input.ts";

interface End {
  readonly peer: TestPeer;
  readonly link: LinkId;
}
interface Delivery {
  readonly to: TestPeer;
  readonly input: Input;
}
/** A frame in transit. A tap may return replacement text, or `undefined` to drop the frame. */
export interface Frame {
  readonly from: TestPeer;
  readonly to: TestPeer;
  readonly text: string;
}
export type Tap = (frame: Frame) => string | undefined;

const INPUTS_PER_RUN = 50_000;
/** As in the agent's transport. */
const DIAL_TIMEOUT_MS = 8000;

/**
 * Connects peers in memory. A dial opens a link with the same binding at both ends. Frames arrive in the order in
 * which they were sent, and time passes only in `advance`. A transcript records one line per event.
 */
export class Network {
  now: Millis = NOW;
  readonly transcript: string[] = [];
  readonly frames: Frame[] = [];
  tap: Tap = (frame) => frame.text;
  /** Picks the index of the connection that delivers next. By default, frames arrive in the order they were sent. */
  pick: (connections: number) => number = () => 0;
  /** How a dial ends that would otherwise reach its address: it fails at once, or after a timeout. */
  obstacle: (from: TestPeer, address: string) => "refused" | "silent" | undefined = () => undefined;
  readonly #timeouts: (Delivery & { readonly at: Millis })[] = [];
  readonly #peerByAddress = new Map<string, TestPeer>();
  readonly #otherEndByLink = new Map<LinkId, End>();
  readonly #cuts = new Set<string>();
  readonly #silences = new Set<string>();
  #queue: Delivery[] = [];
  #links = 0;
  #stalled: TestPeer | undefined;

  add(...peers: readonly TestPeer[]): void {
    for (const peer of peers) this.#peerByAddress.set(peer.address, peer);
  }

  /** Gives a peer a further address. */
  alias(peer: TestPeer, address: string): void {
    this.#peerByAddress.set(address, peer);
  }

  /** Ends a peer's connections without notifying the other sides, as if the peer's address had changed. */
  strand(peer: TestPeer): void {
    for (const [link, end] of [...this.#otherEndByLink]) {
      if (end.peer !== peer) continue;
      this.#otherEndByLink.delete(link);
      this.#otherEndByLink.delete(end.link);
      this.enqueue(peer, { type: "closed", link: end.link });
    }
    this.run();
  }

  /** Closes the connections between two peers, and refuses new connections. */
  cut(a: TestPeer, b: TestPeer): void {
    this.#cuts.add(pairOf(a, b));
    for (const [link, end] of [...this.#otherEndByLink]) {
      const near = [...this.#otherEndByLink.values()].find((candidate) => candidate.link === link)?.peer;
      if (near !== undefined && pairOf(near, end.peer) === pairOf(a, b)) this.#close(near, link);
    }
    this.run();
  }

  /** Drops all traffic between two peers without notifying either peer, like an unplugged cable. */
  silence(a: TestPeer, b: TestPeer): void {
    this.#silences.add(pairOf(a, b));
  }

  heal(a: TestPeer, b: TestPeer): void {
    this.#cuts.delete(pairOf(a, b));
    this.#silences.delete(pairOf(a, b));
  }

  /** Advances the clock while one peer gets no CPU time. It then reads all its frames at once. */
  stall(peer: TestPeer, ms: number): void {
    this.#stalled = peer;
    this.advance(ms);
    this.#stalled = undefined;
    this.run();
  }

  /** Feeds one input to a peer, and processes all its consequences without advancing the clock. */
  feed(peer: TestPeer, input: Input): Step {
    const step = this.#handle(peer, input);
    this.run();
    return step;
  }

  /** Performs effects that a test has held back. `run` delivers their consequences. */
  perform(peer: TestPeer, effects: readonly Effect[]): void {
    for (const effect of effects) this.#perform(peer, effect);
  }

  /** Adds an input to the queue; `run` delivers it. */
  enqueue(peer: TestPeer, input: Input): void {
    this.#queue.push({ to: peer, input });
  }

  /** Simulates an operator adding a peer: the founder of `peer`'s cluster admits `other`. */
  join(peer: TestPeer, other: TestPeer, expectKey?: Uint8Array): Step {
    return this.feed(peer, this.joinOf(peer, other, expectKey));
  }

  joinOf(peer: TestPeer, other: TestPeer, expectKey?: Uint8Array): Input {
    const key = expectKey === undefined ? {} : { expectKey };
    const admission = admissionOf(this.founderOf(peer), other.id, this.now);
    return { type: "join", address: other.address, admission, ...key };
  }

  /** The founder of the cluster that a peer currently belongs to. */
  founderOf(peer: TestPeer): OperatorKey {
    const founders = [...this.#peerByAddress.values()].map(({ operator }) => operator);
    const founder = founders.find((one) => clusterOf(one) === peer.node.cluster.id);
    if (founder === undefined) throw new Error("no peer here began in that cluster");
    return founder;
  }

  /** Delivers frames until the queue is empty. Throws if the queue never drains. */
  run(): void {
    for (let delivered = 0; ; delivered += 1) {
      const next = this.#next();
      if (next === undefined) return;
      if (delivered > INPUTS_PER_RUN) throw new Error("the peers never stop sending");
      this.#handle(next.to, next.input);
    }
  }

  /** Advances the clock, and wakes each peer at the times that it requested. */
  advance(ms: number): void {
    const until = this.now + ms;
    const peers = [...this.#peerByAddress.values()].filter((peer) => peer !== this.#stalled);
    for (let wakes = 0; ; wakes += 1) {
      if (wakes > INPUTS_PER_RUN) throw new Error("the peers wake without end");
      const [next] = peers.toSorted((a, b) => a.node.wakeAt - b.node.wakeAt);
      const [timeout] = this.#timeouts;
      if (timeout !== undefined && timeout.at <= Math.min(until, next?.node.wakeAt ?? until)) {
        this.#timeouts.shift();
        this.now = Math.max(this.now, timeout.at);
        this.feed(timeout.to, timeout.input);
        continue;
      }
      if (next === undefined || next.node.wakeAt > until) break;
      this.now = Math.max(this.now, next.node.wakeAt);
      this.feed(next, { type: "wake" });
    }
    this.now = until;
  }

  /** Frames keep their order only within one direction of a connection. */
  #next(): Delivery | undefined {
    const firstByChannel = new Map<string, Delivery>();
    for (const delivery of this.#queue) {
      const { input, to } = delivery;
      if (to === this.#stalled) continue;
      const channel = "link" in input ? input.link : "dial" in input ? input.dial : "";
      if (!firstByChannel.has(channel)) firstByChannel.set(channel, delivery);
    }
    const next = [...firstByChannel.values()][this.pick(firstByChannel.size)];
    if (next !== undefined) this.#queue.splice(this.#queue.indexOf(next), 1);
    return next;
  }

  #handle(peer: TestPeer, input: Input): Step {
    const step = peer.handle(input, this.now);
    this.perform(peer, step.effects);
    return step;
  }

  #perform(peer: TestPeer, effect: Effect): void {
    switch (effect.type) {
      case "persist":
        return;
      case "dial":
        this.#dial(peer, effect);
        return;
      case "send":
        this.#send(peer, effect.link, effect.text);
        return;
      case "close":
        this.transcript.push(`${peer.name} closes: ${effect.rejection.code}`);
        this.#close(peer, effect.link);
        return;
      case "notify":
        this.#note(peer, effect.notice);
        return;
    }
  }

  #dial(peer: TestPeer, effect: Extract<Effect, { type: "dial" }>): void {
    const other = this.#peerByAddress.get(effect.address);
    this.transcript.push(
      `${peer.name} dials ${effect.address}${effect.voucher === undefined ? "" : " with a voucher"}`,
    );
    const obstacle = this.obstacle(peer, effect.address);
    const isCut =
      other !== undefined && (this.#cuts.has(pairOf(peer, other)) || this.#silences.has(pairOf(peer, other)));
    if (other === undefined || isCut || obstacle !== undefined) {
      const failure: Delivery = { to: peer, input: { type: "dial_failed", dial: effect.dial, reason: "no answer" } };
      if (obstacle === "silent") this.#timeouts.push({ ...failure, at: this.now + DIAL_TIMEOUT_MS });
      else this.#queue.push(failure);
      return;
    }
    this.#links += 1;
    const binding = bytesOf(`binding ${this.#links}`);
    const near = { peer, link: `${this.#links}-out` };
    const far = { peer: other, link: `${this.#links}-in` };
    this.#otherEndByLink.set(near.link, far);
    this.#otherEndByLink.set(far.link, near);
    const voucher = effect.voucher === undefined ? {} : { voucher: effect.voucher };
    this.#queue.push({
      to: other,
      input: { type: "opened", direction: "in", link: far.link, binding, remoteHost: hostOf(peer), ...voucher },
    });
    const { dial, address } = effect;
    this.#queue.push({
      to: peer,
      input: { type: "opened", direction: "out", link: near.link, binding, dial, address },
    });
  }

  #send(from: TestPeer, link: LinkId, text: string): void {
    const far = this.#otherEndByLink.get(link);
    if (far === undefined || this.#silences.has(pairOf(from, far.peer))) return;
    this.transcript.push(`${from.name} → ${far.peer.name} ${summaryOf(text)}`);
    const frame = { from, to: far.peer, text };
    this.frames.push(frame);
    const passed = this.tap(frame);
    if (passed !== undefined)
      this.#queue.push({ to: far.peer, input: { type: "received", link: far.link, text: passed } });
  }

  #close(from: TestPeer, link: LinkId): void {
    const far = this.#otherEndByLink.get(link);
    this.#otherEndByLink.delete(link);
    if (far === undefined) return;
    this.#otherEndByLink.delete(far.link);
    if (this.#silences.has(pairOf(from, far.peer))) return;
    if (this.#cuts.has(pairOf(from, far.peer))) this.#queue.push({ to: from, input: { type: "closed", link } });
    this.#queue.push({ to: far.peer, input: { type: "closed", link: far.link } });
  }

  #note(peer: TestPeer, notice: Extract<Effect, { type: "notify" }>["notice"]): void {
    if (notice.type === "peer_linked")
      this.transcript.push(
        `${peer.name} is linked with ${this.#nameOf(notice.peer)}${notice.isFirstContact ? ", a first contact" : ""}`,
      );
    if (notice.type === "join_failed") this.transcript.push(`${peer.name} join failed: ${notice.rejection.code}`);
    if (notice.type === "peer_ended")
      this.transcript.push(`${peer.name} sees ${this.#nameOf(notice.peer)} ${notice.how}`);
    if (notice.type === "license_changed") this.transcript.push(`${peer.name} adopts ${notice.license.license_id}`);
    if (notice.type === "refused")
      this.transcript.push(`${peer.name} refuses ${notice.count}: ${notice.rejection.code}`);
  }

  #nameOf(id: string): string {
    return [...this.#peerByAddress.values()].find((peer) => peer.id === id)?.name ?? id;
  }
}

export function hostOf(peer: TestPeer): string {
  return `host of ${peer.name}`;
}

function pairOf(a: TestPeer, b: TestPeer): string {
  return [a.name, b.name].sort().join(" ");
}

/** A short form of a message for transcripts. */
function summaryOf(text: string): string {
  const message = JSON.parse(text) as {
    type: string;
    records?: { kind: string }[];
    invitation?: unknown;
    standing?: string;
    group?: string;
    code?: string;
  };
  const kinds = message.records?.map(({ kind }) => kind).join(" ");
  const details = [
    message.code,
    message.invitation === undefined ? undefined : "with an invitation",
    message.standing,
    message.group,
    kinds === undefined || kinds === "" ? undefined : `[${kinds}]`,
  ].filter((detail) => detail !== undefined);
  return [message.type, ...details].join(" ");
}
