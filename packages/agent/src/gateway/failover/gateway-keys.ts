/**
 * Chooses the key with which this gateway serves devices, and distributes it within a failover. The sealed keys travel
 * in peer records. A gateway also seals the key for itself, so it keeps the key across restarts, restores and the
 * sender's revocation.
 */
import { createHash } from "node:crypto";
import { type AnnouncedKeys, announcedKeysOf } from "@arctic/controlplane/agent";
import type { ClusterNode, Identity, PeerBody, PeerId } from "@arctic/core";
import {
  type Failover,
  failoverOf,
  openDeviceKey,
  type Policy,
  sealDeviceKey,
  wireguardPublicKey,
} from "@arctic/core/access";
import type { LocalMetadata, ServerSettings } from "../../storage/store/store.ts";

/** A new value for the field `device_keys`. Without `sealed`, the record keeps the sealed keys that it has. */
export type KeysToAnnounce = Omit<AnnouncedKeys, "sealed"> & Partial<Pick<AnnouncedKeys, "sealed">>;

/** The records from which a gateway's keys are derived. */
export interface KeySource {
  /** The failover that lists this gateway. */
  readonly failover: Failover | undefined;
  /** Returns `undefined` for a peer that is not a member. */
  readonly bodyOfMember: (peer: PeerId) => PeerBody | undefined;
  readonly servers?: ImportedServers;
}

type ImportedServers = Pick<LocalMetadata, "imported_server" | "partner_server">;

/** The part of `LocalPeer` that a `KeySource` is read from. */
export interface RecordReader {
  readonly metadata: LocalMetadata;
  readonly identity: Identity;
  readonly node: ClusterNode;
  readonly policy: Policy;
  bodyOf(peer: PeerId): PeerBody | undefined;
}

export function keySourceOf(reader: RecordReader): KeySource {
  const self = reader.identity.peerId;
  return {
    servers: reader.metadata,
    failover: failoverOf(reader.policy.failovers, self),
    bodyOfMember: (peer) => (peer === self || reader.node.peers.isMember(peer) ? reader.bodyOf(peer) : undefined),
  };
}

export interface GatewayKeyState {
  /** Secret. Only the data plane gets it. */
  readonly privateKey: Buffer;
  /** Whether `privateKey` is the key of a failover. */
  readonly isShared: boolean;
  readonly announced: AnnouncedKeys;
  /** Present if `privateKey` belongs to an imported server. */
  readonly imported?: ServerSettings;
}

/** Derives a gateway's keys. Pure, apart from a cache: the agent asks every second, and X25519 takes milliseconds. */
export class GatewayKeys {
  readonly #self: PeerId;
  readonly #ownKey: Buffer;
  readonly #transferSecret: Buffer;
  #last: { readonly input: string; readonly state: GatewayKeyState } | undefined;

  /** @param ownKey the private key with which this gateway serves devices outside a failover, unless it has imported a key */
  constructor(identity: Identity, ownKey: Buffer) {
    this.#self = identity.peerId;
    this.#ownKey = ownKey;
    // Use a separate transfer key, because the gateways of an earlier failover may know `ownKey`.
    this.#transferSecret = createHash("sha256").update("arctic/transfer-key/v1\0").update(identity.secretKey).digest();
  }

  stateFrom({ failover, bodyOfMember, servers = {} }: KeySource): GatewayKeyState {
    const gateways = (failover?.peer_ids ?? []).flatMap((peer): Gateway[] => {
      const keys = announcedKeysOf(bodyOfMember(peer));
      return keys === undefined ? [] : [{ peer, keys }];
    });
    const { imported_server: own, partner_server } = servers;
    const input = JSON.stringify([failover?.public_key, gateways, own?.version, partner_server?.version]);
    if (this.#last?.input !== input) {
      const ownKey = own === undefined ? this.#ownKey : Buffer.from(own.private_key, "base64url");
      this.#last = { input, state: withImported(this.#derive(ownKey, failover?.public_key, gateways), servers) };
    }
    return this.#last.state;
  }

  #derive(ownKey: Buffer, publicKey: string | undefined, gateways: readonly Gateway[]): GatewayKeyState {
    const own = { own_key: wireguardPublicKey(ownKey), transfer_key: wireguardPublicKey(this.#transferSecret) };
    const shared = publicKey === own.own_key ? ownKey : this.#received(publicKey, gateways);
    if (publicKey === undefined || shared === undefined)
      return { privateKey: ownKey, isShared: false, announced: { ...own, sealed: {} } };
    const sealed = gateways.flatMap(({ peer: recipient, keys }) => {
      const ends = { sender: this.#self, recipient, ownSecret: this.#transferSecret, otherKey: keys.transfer_key };
      const text = sealDeviceKey({ ...ends, publicKey }, shared);
      return text === undefined ? [] : [[recipient, text]];
    });
    return { privateKey: shared, isShared: true, announced: { ...own, sealed: Object.fromEntries(sealed) } };
  }

  #received(publicKey: string | undefined, gateways: readonly Gateway[]): Buffer | undefined {
    if (publicKey === undefined) return undefined;
    for (const { peer: sender, keys } of gateways) {
      const sealed = keys.sealed[this.#self];
      const ends = { sender, recipient: this.#self, ownSecret: this.#transferSecret, otherKey: keys.transfer_key };
      const opened = sealed === undefined ? undefined : openDeviceKey({ ...ends, publicKey }, sealed);
      if (opened !== undefined) return Buffer.from(opened);
    }
    return undefined;
  }
}

function withImported(state: GatewayKeyState, servers: ImportedServers): GatewayKeyState {
  const imported = settingsFor(wireguardPublicKey(state.privateKey), servers);
  return imported ? { ...state, imported, announced: { ...state.announced, imported: imported.version } } : state;
}

/** Returns the latest settings that this gateway has for the server with this key. */
export function settingsFor(
  publicKey: string,
  { imported_server, partner_server }: ImportedServers,
): ServerSettings | undefined {
  const held = [imported_server, partner_server].flatMap((one) => (one?.public_key === publicKey ? one : []));
  return held.sort((a, b) => b.version - a.version)[0];
}

interface Gateway {
  readonly peer: PeerId;
  readonly keys: AnnouncedKeys;
}
