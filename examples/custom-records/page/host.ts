import {
  admitPeer,
  base64urlFromBytes,
  bytesFromBase64url,
  type ClusterNode,
  createClusterNode,
  type Effect,
  founderOf,
  type Input,
  type JsonObject,
  type LicenseRoot,
  type Millis,
  type Notice,
  type Now,
  nobleCrypto,
  type OperatorKey,
  type PeerId,
  type Rejection,
  rfc3339FromMs,
  type Step,
} from "@arctic/core";
import { Channel } from "./channel.ts";
import { noteKind } from "./note.ts";
import type { Card } from "./packet.ts";
import type { Loaded, Store } from "./store.ts";

/** A message or record that this page received and refused. */
export interface Refusal {
  readonly at: Millis;
  /** The peer that sent the message or record. */
  readonly from: PeerId | undefined;
  readonly message: string;
  readonly count: number;
}

const HEARTBEAT_EVERY_MS = 10_000;
const OPEN_MS = 3_600_000;
const REFUSALS_KEPT = 20;
const CARDS_KEPT = 32;

/**
 * Gives a node a clock, a disk and a network. The host performs all effects of one input before it feeds the next
 * input, so it sends only records that are already stored. If the disk fails, the page stops.
 */
export class Host {
  readonly node: ClusterNode;
  readonly card: Card;
  /** All other pages on the channel by peer id, members or not. */
  readonly cardByPeer = new Map<string, Card>();
  /** Newest first. */
  readonly refusals: Refusal[] = [];
  readonly #operator: OperatorKey;
  readonly #store: Store;
  readonly #channel: Channel;
  readonly #onChange: () => void;
  #last: Promise<unknown> = Promise.resolve();
  #wakeTimer: number | undefined;
  #failure: string | undefined;
  #joinFailure: Rejection | undefined;

  constructor(
    name: string,
    store: Store,
    { identity, operator, cluster, license, stored }: Loaded,
    roots: readonly LicenseRoot[],
    onChange: () => void,
  ) {
    const now = Date.now();
    this.#operator = operator;
    this.#store = store;
    this.#onChange = onChange;
    this.node = createClusterNode({
      crypto: nobleCrypto,
      identity,
      roots,
      license,
      cluster,
      kinds: [noteKind],
      bootId: crypto.randomUUID(),
      stored,
      heartbeatEveryMs: HEARTBEAT_EVERY_MS,
      // Others may add this person for an hour, until they have joined a cluster.
      open: { until: now + OPEN_MS },
      startedAt: presentTime(),
    });
    this.card = {
      address: addressOf(name),
      name,
      peer_id: identity.peerId,
      public_key: base64urlFromBytes(identity.publicKey),
    };
    this.#channel = new Channel("arctic-notes", this.card, {
      onInput: (input) => void this.feed(input),
      onPresent: (card) => this.#present(card),
      onAbsent: (peer) => this.#absent(peer),
    });
  }

  /** The error that stopped the page, or undefined while the page works. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Whether this person founded the cluster that they belong to. In this example, only founders add people. */
  get isFounder(): boolean {
    return founderOf(this.node.cluster.id) === this.#operator.clientId;
  }

  /** The reason why the last attempt to add a person failed, or undefined if it did not fail. */
  get joinFailure(): Rejection | undefined {
    return this.#joinFailure;
  }

  async start(): Promise<void> {
    const self = this.card.peer_id;
    // A peer first writes its own record.
    if (this.node.registry.get("peer", self, self) === undefined)
      await this.feed({ type: "write", kind: "peer", id: self, body: this.#peerBody() });
    this.#channel.start();
    await this.feed({ type: "wake" });
  }

  /** Feeds an input after all earlier ones, and performs its effects. Returns nothing once the page has stopped. */
  feed(input: Input): Promise<Step | undefined> {
    const step = this.#last.then(() => this.#handle(input));
    this.#last = step;
    return step;
  }

  /**
   * Admits the person on the card, acting as operator, and dials their page. That page must hold the key
   * that the card names.
   */
  add({ address, peer_id, public_key }: Card): void {
    this.#joinFailure = undefined;
    const expectKey = bytesFromBase64url(public_key);
    if (expectKey === undefined) return;
    const customerId = this.node.cluster.license.customer_id;
    const by = { crypto: nobleCrypto, operator: this.#operator, customerId, now: Date.now() };
    void this.feed({ type: "join", address, expectKey, admission: admitPeer(by, peer_id) });
  }

  /** Sends a message to all linked pages, bypassing this page's node as a forger would. */
  sendRawFrame(text: string): void {
    for (const { link } of this.node.peers.list()) if (link !== undefined) this.#channel.send(link, text);
  }

  /** Closes all links immediately, because the page is going away. */
  end(): void {
    window.clearTimeout(this.#wakeTimer);
    this.#channel.end();
  }

  async #handle(input: Input): Promise<Step | undefined> {
    if (this.#failure !== undefined) return undefined;
    try {
      const step = this.node.handle(input, presentTime());
      for (const effect of step.effects) await this.#perform(effect);
      this.#scheduleWake();
      return step;
    } catch (error) {
      this.#failure = `This page has stopped (${error instanceof Error ? error.message : String(error)}). It sent nothing that it could not save. Reload it.`;
      this.end();
      return undefined;
    } finally {
      this.#onChange();
    }
  }

  async #perform(effect: Effect): Promise<void> {
    switch (effect.type) {
      case "persist":
        return this.#store.commit(effect);
      case "dial":
        return this.#channel.dial(effect);
      case "send":
        return this.#channel.send(effect.link, effect.text);
      case "close":
        return this.#channel.close(effect.link);
      case "notify":
        return this.#take(effect.notice);
    }
  }

  #take(notice: Notice): void {
    if (notice.type === "refused") this.#noteRefusal(notice.peer, notice.rejection.message, notice.count);
    if (notice.type === "join_failed") this.#joinFailure = notice.rejection;
  }

  #noteRefusal(from: PeerId | undefined, message: string, count: number): void {
    const [last] = this.refusals;
    const isAgain = last !== undefined && last.from === from && last.message === message;
    if (isAgain) this.refusals.shift();
    this.refusals.unshift({ at: Date.now(), from, message, count: isAgain ? last.count + count : count });
    this.refusals.length = Math.min(this.refusals.length, REFUSALS_KEPT);
  }

  #scheduleWake(): void {
    window.clearTimeout(this.#wakeTimer);
    const delayMs = Math.max(this.node.wakeAt - performance.now(), 1);
    this.#wakeTimer = window.setTimeout(() => void this.feed({ type: "wake" }), Math.min(delayMs, OPEN_MS));
  }

  #present(card: Card): void {
    if (card.peer_id !== this.card.peer_id && this.cardByPeer.size < CARDS_KEPT)
      this.cardByPeer.set(card.peer_id, card);
    this.#onChange();
  }

  #absent(peer: string): void {
    this.cardByPeer.delete(peer);
    this.#onChange();
  }

  #peerBody(): JsonObject {
    const { address, name } = this.card;
    return {
      name,
      description: "",
      addresses: [address],
      api_access: "full",
      // There is no TLS between two pages.
      tls_fingerprint: "0".repeat(64),
      agent_version: "0.0.0",
      created_at: rfc3339FromMs(Date.now()),
    };
  }
}

/** Returns a page's address on the channel, in the format that a peer record uses. */
function addressOf(name: string): string {
  return `${name}.notes:1`;
}

function presentTime(): Now {
  return { wall: Date.now(), monotonic: performance.now() };
}
