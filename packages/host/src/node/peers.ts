import type { ClusterNode, PeerBody, PeerId } from "@arctic/core";
import { clock } from "../base/clock.ts";
import { frozen, stable } from "../base/frozen.ts";
import { Listeners } from "../base/listeners.ts";
import type { Device } from "../device/device.ts";
import type { Peer } from "./contract.ts";
import { subscribeTo } from "./subscribe.ts";

/** The polling interval for the peer list. Core emits no notice when another node's report changes. */
const CHECK_EVERY_MS = 1_000;
/** A node renews its report of its links at most every five seconds, and sends the report with its next heartbeat. */
const REPORT_AFTER_MS = 5_100;

/** Watches which nodes belong to the cluster, and which of them are alive. */
export class PeerWatch {
  readonly list: () => readonly Peer[];
  readonly #device: Device;
  readonly #listeners = new Listeners();
  #linked = "";
  /** When to send the heartbeats that announce changed links, by the monotonic clock. */
  #reportAt: number | undefined;
  #cancelCheck: (() => void) | undefined;

  constructor(device: Device) {
    this.#device = device;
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
    const now = clock.elapsedMs();
    const linked = this.#device.linked().join();
    const hasChanged = linked !== this.#linked;
    const isDue = this.#reportAt !== undefined && now >= this.#reportAt;
    if (hasChanged || isDue) {
      this.#linked = linked;
      this.#reportAt = hasChanged ? now + REPORT_AFTER_MS : undefined;
      this.#device.engine.tryFeed({ type: "sync" });
    }
    this.update();
  }
}

function peersOf(device: Device): readonly Peer[] {
  const { node } = device;
  const linked = new Set(device.linked());
  const others = node.peers.list().filter(({ standing }) => standing === "member");
  const peers = others.map(({ peerId: id, reachedBy, unreachedBy }) => {
    // Without a link, the other nodes' reports are stale.
    const isReported = linked.size > 0 && reachedBy > 0 && unreachedBy.length === 0;
    return { id, name: nameOf(node, id), isSelf: false, isAlive: linked.has(id) || isReported };
  });
  if (node.cluster.standing === "member")
    peers.push({ id: device.id, name: nameOf(node, device.id), isSelf: true, isAlive: true });
  return peers.sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** The name in a node's peer record. Empty until that record has arrived. */
export function nameOf(node: ClusterNode, peer: PeerId): string {
  const record = node.registry.get("peer", peer, peer);
  return record !== undefined && "body" in record ? (record.body as PeerBody).name : "";
}
