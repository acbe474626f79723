import type { ClusterNode, PeerBody, PeerId } from "@arctic/core";
import { clock } from "../base/clock.ts";
import { frozen } from "../base/frozen.ts";
import { Listeners } from "../base/listeners.ts";
import { stable } from "../base/stable.ts";
import type { Device } from "../device/device.ts";
import type { Peer } from "./contract.ts";
import { subscribeTo } from "./subscribe.ts";

/** The polling interval for the peer list. Core emits no notice when another node's report changes. */
const CHECK_EVERY_MS = 250;

/** Watches which nodes belong to the cluster, and which of them are alive. */
export class PeerWatch {
  readonly list: () => readonly Peer[];
  readonly #listeners = new Listeners();
  #cancelCheck: (() => void) | undefined;

  constructor(device: Device) {
    this.list = stable(() => frozen(peersOf(device)));
    this.#check();
  }

  subscribe(listener: (peers: readonly Peer[]) => void): () => void {
    return subscribeTo(this.#listeners, this.list, listener);
  }

  update(): void {
    this.#listeners.call();
  }

  stop(): void {
    this.#cancelCheck?.();
  }

  #check(): void {
    this.#cancelCheck = clock.after(CHECK_EVERY_MS, () => this.#check());
    this.update();
  }
}

function peersOf(device: Device): readonly Peer[] {
  const { node } = device;
  const others = node.peers.list().filter(({ standing }) => standing === "member");
  // A tab that has no links of its own knows those of the leading tab.
  const linked = new Set(others.every(({ reachedBy }) => reachedBy > 0) ? [] : device.linked());
  const peers = others.map(({ peerId: id, reachedBy }) => ({
    id,
    name: nameOf(node, id),
    isSelf: false,
    isAlive: linked.has(id) || reachedBy > 0,
  }));
  if (node.cluster.standing === "member")
    peers.push({ id: device.id, name: nameOf(node, device.id), isSelf: true, isAlive: true });
  return peers.sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** The name in a node's peer record. Empty until that record has arrived. */
export function nameOf(node: ClusterNode, peer: PeerId): string {
  const record = node.registry.get("peer", peer, peer);
  return record !== undefined && "body" in record ? (record.body as PeerBody).name : "";
}
