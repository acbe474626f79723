import { type ClusterNode, createClusterNode, type Now, type Step } from "@arctic/core";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { createFakeCrypto } from "../simulation/fake-crypto.ts";
import type { SimPeer } from "../simulation/sim-peer.ts";
import type { Corpus } from "./corpus.ts";

/** A node under attack, and a member. The attacker sends on the member's authenticated link. */
export class Pair {
  readonly target: ClusterNode;
  readonly #member: ClusterNode;
  readonly #address: string;
  #timeMs: number;
  #link: string | undefined;
  #links = 0;

  constructor(corpus: Corpus) {
    const [target, , , member] = corpus.peers;
    if (target === undefined || member === undefined) throw new Error("the corpus needs four peers");
    this.#timeMs = corpus.world.now;
    this.#address = target.address;
    this.target = nodeOf(corpus, target, this.#now);
    this.#member = nodeOf(corpus, member, this.#now);
  }

  get #now(): Now {
    return { wall: this.#timeMs, monotonic: this.#timeMs };
  }

  /** Sends a frame as the member. Opens a new link if the target closed the previous link. */
  sendAsMember(text: string): Step {
    this.#link ??= this.#connect();
    return this.#send(this.#link, text);
  }

  /** Sends frames on a new, unauthenticated link. Returns the step that the last frame caused. */
  sendAsStranger(texts: readonly string[]): Step | undefined {
    this.#links += 1;
    const link = `stranger ${this.#links}`;
    const binding = new Uint8Array(32);
    this.target.handle({ type: "opened", link, direction: "in", binding, remoteHost: "somewhere" }, this.#now);
    let step: Step | undefined;
    for (const text of texts) step = this.#send(link, text);
    this.target.handle({ type: "closed", link }, this.#now);
    return step;
  }

  #send(link: string, text: string): Step {
    this.#timeMs += 1;
    const step = this.target.handle({ type: "received", link, text }, this.#now);
    if (step.effects.some((effect) => effect.type === "close" && effect.link === this.#link)) {
      this.#member.handle({ type: "closed", link: this.#link ?? "" }, this.#now);
      this.#link = undefined;
    }
    return step;
  }

  #connect(): string {
    this.#links += 1;
    // Advance the clock past any backoff, so that the member dials immediately.
    this.#timeMs += 100;
    const link = `link ${this.#links}`;
    const { effects } = this.#member.handle({ type: "join", address: this.#address }, this.#now);
    const dial = effects.find((effect) => effect.type === "dial" && effect.address === this.#address);
    if (dial?.type !== "dial") throw new Error("the member does not dial");
    const opened = { type: "opened" as const, link, binding: new Uint8Array(32) };
    this.target.handle({ ...opened, direction: "in", remoteHost: "member" }, this.#now);
    this.#pump(
      link,
      this.#member.handle({ ...opened, direction: "out", dial: dial.dial, address: dial.address }, this.#now),
    );
    return link;
  }

  /** Delivers frames in both directions until both sides stop sending. */
  #pump(link: string, first: Step): void {
    let from = this.#member;
    let steps = [first];
    for (let turns = 0; turns < 40 && steps.length > 0; turns += 1) {
      const to = from === this.#member ? this.target : this.#member;
      const texts = steps.flatMap(({ effects }) =>
        effects.flatMap((effect) => (effect.type === "send" && effect.link === link ? [effect.text] : [])),
      );
      steps = texts.map((text) => to.handle({ type: "received", link, text }, this.#now));
      from = to;
    }
  }
}

function nodeOf(corpus: Corpus, peer: SimPeer, now: Now): ClusterNode {
  const { roots, license } = corpus.world.authority;
  return createClusterNode({
    crypto: createFakeCrypto(createRandom(peer.index)),
    identity: peer.identity,
    roots,
    license,
    cluster: peer.node.cluster.id,
    bootId: `fuzz ${peer.index}`,
    stored: { records: [...peer.stored.values()], book: [], flags: {} },
    heartbeatEveryMs: 60_000,
    startedAt: now,
  });
}
