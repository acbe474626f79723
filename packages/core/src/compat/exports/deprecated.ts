/**
 * The API of version 0.1, implemented on the current core. In 0.1 every peer could admit and revoke other peers. Here,
 * a node that is created with the old options founds a cluster, and is the operator of that cluster only.
 */
import { LIMITS as PRESENT_LIMITS } from "../../base/public-limits.ts";
import type { Rejection } from "../../base/rejection.ts";
import type { Millis } from "../../base/time.ts";
import type { Crypto } from "../../crypto/crypto.ts";
import { type NodeCryptoModule, cryptoFromNode as presentCryptoFromNode } from "../../crypto/node-crypto.ts";
import { base64urlFromBytes } from "../../encoding/base64url.ts";
import { decodeMessage } from "../../gossip/message.ts";
import { type ClientId, type ClusterId, isId, mintedAt, type PeerId, type RotationId } from "../../identity/id.ts";
import { operatorKeyFrom } from "../../identity/identity.ts";
import { kindTable as presentKindTable } from "../../kinds/kinds.ts";
import type { ClusterNode, NodeOptions, Step } from "../../node/contract/cluster-node.ts";
import type { Effect } from "../../node/contract/effect.ts";
import type { Address, Input, LinkId } from "../../node/contract/input.ts";
import type { ClusterView, RegistryView } from "../../node/contract/view.ts";
import { createClusterNode as createPresentNode } from "../../node/node.ts";
import type { KindDefinition, KindTable } from "../../registry/kind.ts";
import { isTombstone, type SignedRecord, versionAt } from "../../registry/record.ts";
import { DECISION_KINDS } from "../../trust/decision.ts";
import { admitPeer, type Decider, foundCluster, revoke } from "../../trust/sign-decision.ts";

/** The limits that an embedder may need. Units are in the names. */
export const LIMITS = {
  ...PRESENT_LIMITS,
  /** @deprecated Use `retentionMs`. */
  horizonMs: PRESENT_LIMITS.retentionMs,
  /** @deprecated Use `openMs`. */
  freshWindowMs: PRESENT_LIMITS.openMs,
} as const;

/**
 * One signature with its key and message.
 * @deprecated Core checks each signature when it needs it.
 */
export interface SignatureCheck {
  readonly publicKey: Uint8Array;
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
}

/**
 * The provider that `cryptoFromNode` returns.
 * @deprecated Use `Crypto`.
 */
export interface NodeCrypto extends Crypto {
  /** @deprecated Does nothing: `verify` checks each signature when it is needed. */
  verifyAhead(checks: readonly SignatureCheck[], maxWrong?: number): Promise<void>;
}

/**
 * A provider over Node's own `node:crypto` (OpenSSL), some ten times as fast as noble: `cryptoFromNode(await
 * import("node:crypto"))`. Both accept the same signatures. Needs Node 22.
 * @example
 * ```ts
 * import * as nodeCrypto from "node:crypto";
 * const crypto = cryptoFromNode(nodeCrypto);
 * ```
 */
export function cryptoFromNode(node: NodeCryptoModule): NodeCrypto {
  return { ...presentCryptoFromNode(node), verifyAhead: async () => {} };
}

/**
 * Names one secret of a client.
 * @deprecated Use `OperatorKeyId`.
 */
export type SecretName = ClientId | RotationId;

/**
 * A client's secret, known by its hash.
 * @deprecated Use `ClientKey`. Peers hold a public key instead of the hash.
 */
export interface Secret {
  readonly name: SecretName;
  readonly secretHash: string;
  readonly version: number;
  readonly rotatedAt: Millis;
  readonly replaces: SecretName | undefined;
}

/**
 * A secret and the end of its validity.
 * @deprecated Use `ClientKey` and its `opensUntil`.
 */
export interface AcceptedSecret {
  readonly secret: Secret;
  readonly until: Millis | undefined;
}

/**
 * Chooses among records of one client: an owner that is not revoked first, then the lowest version, then the smallest owner.
 * @deprecated Use `cluster.clients`, which follows the operators' signatures.
 */
export function countingCredential<R extends Pick<SignedRecord, "owner" | "version">>(
  records: Iterable<R>,
  isRevoked: (owner: PeerId) => boolean,
): R | undefined {
  const rank = ({ owner }: R) => Number(isRevoked(owner as PeerId));
  return [...records].sort((a, b) => rank(a) - rank(b) || a.version - b.version || (a.owner < b.owner ? -1 : 1))[0];
}

/**
 * Records with which several nodes start.
 * @deprecated Pass the same array as `stored.records`.
 */
export interface SharedRecords {
  readonly records: readonly SignedRecord[];
}

/**
 * Wraps records for `stored.shared`.
 * @deprecated Pass the same array as `stored.records`.
 */
export function createSharedRecords(options: {
  readonly crypto: Pick<Crypto, "sha256">;
  readonly kinds?: readonly (KindDefinition | OldKindDefinition)[];
  readonly records: readonly SignedRecord[];
}): SharedRecords {
  return { records: [...options.records] };
}

/**
 * A kind in the form of 0.1.
 * @deprecated Use `KindDefinition` and its `retention`.
 */
export interface OldKindDefinition extends Omit<KindDefinition, "retention"> {
  readonly lasting: "live" | "lasting" | "tombstone_lasts" | "soft";
}

/** Arctic's kinds and the embedder's, by name. Throws if an embedder's name is taken or does not begin with `app.`. */
export function kindTable(embedded: readonly (KindDefinition | OldKindDefinition)[] = []): KindTable {
  return presentKindTable(embedded.map(presentKind));
}

/**
 * The options of 0.1.
 * @deprecated Use `NodeOptions`, with a `cluster` from `foundCluster`.
 */
export interface OldNodeOptions extends Omit<NodeOptions, "cluster" | "kinds" | "open" | "startedAt" | "stored"> {
  readonly kinds?: readonly (KindDefinition | OldKindDefinition)[];
  readonly fresh?: NonNullable<NodeOptions["open"]>;
  readonly startedAt: Millis;
  readonly stored: NodeOptions["stored"] & { readonly shared?: SharedRecords };
}

/**
 * Today's inputs and those of 0.1. `found` changes nothing, because the node has founded its cluster already.
 * @deprecated Use `Input`.
 */
export type OldInput =
  | Exclude<Input, { type: "join" }>
  | (Extract<Input, { type: "join" }> & { readonly hosts?: readonly string[] })
  | { readonly type: "reopen"; readonly until: Millis; readonly acceptKey?: Uint8Array }
  | { readonly type: "found"; readonly clusterId: ClusterId };

/**
 * A node with one clock, which signs the decisions that its inputs ask for.
 * @deprecated Use `ClusterNode`.
 */
export interface OldClusterNode extends Omit<ClusterNode, "handle" | "registry" | "cluster"> {
  handle(input: OldInput, now: Millis): Step;
  readonly registry: RegistryView & { signaturesIn(text: string): readonly SignatureCheck[] };
  readonly cluster: ClusterView & {
    readonly mintedBy: PeerId;
    readonly aliases: readonly ClusterId[];
    readonly freshUntil: Millis | undefined;
    readonly isCloned: boolean;
    readonly hasLeft: boolean;
    acceptedSecrets(client: ClientId): readonly AcceptedSecret[];
  };
}

/**
 * Creates a node that founds its own cluster. It can admit and revoke peers until it joins another node's cluster.
 * @deprecated Pass `cluster` and both clocks, and let an operator sign the decisions.
 */
export function createClusterNode(options: OldNodeOptions): OldClusterNode;
/**
 * Creates a node: a peer's registry, its links and its view of other peers. It does nothing by itself. Its host feeds
 * it inputs and performs the effects. Throws an Error if the license does not verify under the roots.
 *
 * @example
 * ```ts
 * const node = createClusterNode(options);
 * const now = { wall: Date.now(), monotonic: performance.now() };
 * const { effects, rejection } = node.handle({ type: "write", kind: "app.note", id: "greeting", body: { text: "Hello" } }, now);
 * for (const effect of effects) perform(effect);
 * ```
 */
export function createClusterNode(options: NodeOptions): ClusterNode;
export function createClusterNode(options: NodeOptions | OldNodeOptions): ClusterNode | OldClusterNode {
  return "cluster" in options ? createPresentNode(options) : createOldNode(options);
}

const RETENTION = {
  live: "window",
  lasting: "durable",
  tombstone_lasts: "durable_tombstone",
  soft: "ephemeral",
} as const;

function presentKind(kind: KindDefinition | OldKindDefinition): KindDefinition {
  return "retention" in kind ? kind : { ...kind, retention: RETENTION[kind.lasting] };
}

/**
 * A `join` input whose admission is added once the other side has sent its id. Core uses the admission only if that
 * side proves the id. This is a class because the node copies inputs that are plain objects.
 */
class OpenJoin {
  readonly type = "join";
  readonly address: Address;
  declare admission?: SignedRecord;

  constructor({ address, expectKey }: Extract<Input, { type: "join" }>) {
    this.address = address;
    if (expectKey !== undefined) Object.assign(this, { expectKey: new Uint8Array(expectKey) });
  }
}

function createOldNode(options: OldNodeOptions): OldClusterNode {
  const { crypto, identity, license, stored, fresh, startedAt, kinds = [] } = options;
  const foundedAt = mintedAt(identity.peerId);
  const operator = operatorKeyFrom(crypto, base64urlFromBytes(identity.secretKey), { now: foundedAt });
  const by = (now: Millis): Decider => ({ crypto, operator, customerId: license.customer_id, now: Math.floor(now) });
  // The same identity gives the same records at every start, so they need not be stored.
  const founding = foundCluster(by(foundedAt), identity.peerId);
  const held = [...(stored.shared?.records ?? []), ...stored.records].flatMap((record) => {
    if (!DECISION_KINDS.has(record.kind) || !isId("peer", record.owner)) return record;
    const isRevocation = record.kind === "revocation" && !isTombstone(record);
    return isRevocation ? revoke(by(versionAt(record.version)), record.id as PeerId, String(record.body.reason)) : [];
  });
  const node = createPresentNode({
    ...options,
    cluster: founding.clusterId,
    kinds: kinds.map(presentKind),
    stored: { ...stored, records: stored.flags.cluster === undefined ? [...founding.records, ...held] : held },
    startedAt: { wall: startedAt, monotonic: startedAt },
    ...(fresh === undefined ? {} : { open: fresh }),
  });
  const joinByLink = new Map<LinkId, OpenJoin>();
  const joinByAddress = new Map<Address, OpenJoin>();
  let last = { wall: startedAt, monotonic: startedAt };
  let isCloned = false;

  const presentInput = (input: OldInput, now: Millis): Input => {
    if (input.type === "reopen") return { ...input, type: "open" };
    if (input.type === "found") return { type: "wake" };
    if (input.type === "write" && input.kind === "revocation")
      return { type: "decide", records: [revoke(by(now), input.id as PeerId, String(input.body.reason))] };
    if (input.type === "join" && input.admission === undefined) {
      const join = new OpenJoin(input);
      joinByAddress.set(join.address, join);
      return join;
    }
    if (input.type === "opened" && input.direction === "out") {
      const join = joinByAddress.get(input.address);
      if (join !== undefined) joinByLink.set(input.link, join);
    }
    if (input.type === "received" || input.type === "closed") {
      const join = joinByLink.get(input.link);
      joinByLink.delete(input.link);
      const first = join !== undefined && input.type === "received" ? decodeMessage(input.text) : undefined;
      if (join !== undefined && first?.ok === true && first.value.type === "welcome")
        join.admission = admitPeer(by(now), first.value.peer_id);
    }
    return input;
  };
  const observe = (effect: Effect): void => {
    if (effect.type !== "notify") return;
    const { notice } = effect;
    if (notice.type === "duplicate_identity") isCloned = true;
    if (notice.type === "joined" || notice.type === "join_failed") joinByAddress.delete(notice.address);
  };

  return {
    handle(input, now) {
      last = { wall: now, monotonic: last.monotonic + Math.max(now - last.wall, 0) };
      const step = node.handle(presentInput(input, now), last);
      step.effects.forEach(observe);
      return step.rejection === undefined ? step : { ...step, rejection: oldRejection(step.rejection) };
    },
    get wakeAt() {
      return node.wakeAt - (last.monotonic - last.wall);
    },
    peers: node.peers,
    registry: extended(node.registry, { signaturesIn: () => [] }),
    cluster: extended(node.cluster, {
      aliases: [],
      acceptedSecrets: () => [],
      get mintedBy() {
        return node.registry.live("admission").toSorted((a, b) => a.version - b.version)[0]?.id as PeerId;
      },
      get freshUntil() {
        return node.cluster.openUntil;
      },
      get isCloned() {
        return isCloned;
      },
      get hasLeft() {
        return node.cluster.standing === "left";
      },
    }),
  };
}

/**
 * Restores the 0.1 message for a deleted id. Only the message distinguishes this case from other refused writes, so
 * programs match it.
 */
function oldRejection(rejection: Rejection): Rejection {
  return { ...rejection, message: rejection.message.replace("id cannot be used again", "id is never used again") };
}

/**
 * Extends `view` through the prototype chain, so that the getters of both objects keep working. A spread would evaluate
 * them once.
 */
function extended<View extends object, More extends object>(view: View, more: More): View & More {
  return Object.setPrototypeOf(more, view);
}
