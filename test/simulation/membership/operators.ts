import {
  type ClientId,
  type ClusterNode,
  createClient,
  createId,
  isOperatorKeyId,
  type License,
  type OperatorKey,
  type OperatorKeyId,
  operatorKeyFrom,
  rotateKey,
  type Scope,
  type SignedRecord,
} from "@arctic/core";
import { createFakeCrypto } from "../fake-crypto.ts";
import type { SimPeer } from "../sim-peer.ts";
import type { World } from "../world.ts";

/** An operator: an API client with every key that it has ever had. */
export interface Operator {
  readonly clientId: ClientId;
  readonly keys: OperatorKey[];
}

/** All operators of a run, and all signed decisions. */
export class Operators {
  readonly all: Operator[] = [];
  readonly signed: SignedRecord[] = [];
  /** Decisions that at least one peer stored. */
  readonly held: SignedRecord[] = [];
  readonly #world: World;
  readonly #crypto: ReturnType<typeof createFakeCrypto>;

  constructor(world: World) {
    this.#world = world;
    this.#crypto = createFakeCrypto(world.random.fork());
    const seen = new Set<string>();
    world.watch((_, __, effects) => {
      for (const effect of effects)
        if (effect.type === "persist")
          for (const record of effect.records)
            if (isOperatorKeyId(record.owner) && !seen.has(record.signature)) {
              seen.add(record.signature);
              this.held.push(record);
            }
    });
  }

  /** Registers an operator by its first key. */
  add(first: OperatorKey): Operator {
    const operator = { clientId: first.clientId, keys: [first] };
    this.all.push(operator);
    return operator;
  }

  /** The operator's newest key that the peer's API accepts. */
  keyAt(operator: Operator, { node }: SimPeer): OperatorKey | undefined {
    return operator.keys.findLast(({ keyId }) => isOpenTo(node, keyId, this.#world.now));
  }

  /** The operators that the peer's API accepts. */
  at(peer: SimPeer): Operator[] {
    return peer.isUp ? this.all.filter((operator) => this.keyAt(operator, peer) !== undefined) : [];
  }

  /** Submits signed decisions to a peer. Returns whether the peer stored all of them. */
  decide(peer: SimPeer, ...records: SignedRecord[]): boolean {
    this.signed.push(...records);
    this.#world.feed(peer, { type: "decide", records });
    const held = new Set([...peer.node.registry.all()].map(({ signature }) => signature));
    return records.every(({ signature }) => held.has(signature));
  }

  /** Creates a client at a peer. Returns undefined if the peer refuses the decision. */
  createClient(peer: SimPeer, by: OperatorKey, scopes: readonly Scope[]): Operator | undefined {
    const key = operatorKeyFrom(this.#crypto, this.#secret(), { now: this.#world.now });
    const isAccepted = this.decide(peer, createClient(this.#world.decider(by), key, scopes));
    return isAccepted ? this.add(key) : undefined;
  }

  /**
   * Replaces all of a client's keys that the peer accepts with one new key. Returns whether the peer stored the
   * decision.
   */
  rotate(peer: SimPeer, by: OperatorKey, operator: Operator, graceMs: number): boolean {
    const { clientId } = operator;
    const key = operatorKeyFrom(this.#crypto, this.#secret(), { clientId });
    const keys = peer.node.cluster.clients.get(clientId)?.keys ?? [];
    const replaced = keys.filter(({ opensUntil }) => opensUntil > this.#world.now).map(({ keyId }) => keyId);
    const isAccepted = this.decide(peer, rotateKey(this.#world.decider(by), key, replaced, graceMs));
    if (isAccepted) operator.keys.push(key);
    return isAccepted;
  }

  /** The operator that the license names, or a new operator if the license names none. */
  licensed(license: License): Operator {
    const known = this.all.find(({ clientId }) => clientId === license.operator?.client_id);
    return known ?? this.add(operatorKeyFrom(this.#crypto, this.#secret(), { now: this.#world.now }));
  }

  #secret(): string {
    return createId("svc", this.#crypto, this.#world.now);
  }
}

/** Whether a peer's API accepts a key. */
export function isOpenTo(node: ClusterNode, keyId: OperatorKeyId, now: number): boolean {
  return (node.cluster.clients.key(keyId)?.opensUntil ?? 0) > now;
}
