import type { Client, Peer } from "@arctic/agent/client";
import { openClient, pinned } from "../session/clients.ts";
import { addressOf, type Hub, type Probe } from "./observe.ts";
import type { Compose } from "./schema.ts";

/** Clients for the peers in the file. A peer that cannot be called directly is called through the hub. */
export class Views {
  readonly #compose: Compose;
  readonly #probes: ReadonlyMap<string, Probe>;
  readonly #hub: Hub;
  readonly #timeoutMs: number;
  readonly #clientByPeer = new Map<string, Client>();

  constructor(compose: Compose, probes: ReadonlyMap<string, Probe>, hub: Hub, timeoutMs: number) {
    this.#compose = compose;
    this.#probes = probes;
    this.#hub = hub;
    this.#timeoutMs = timeoutMs;
  }

  /** @param peer the hub's record of the peer, which has the fingerprint of its certificate */
  of(name: string, peer: Peer): Client {
    if (name === this.#hub.name) return this.#hub.client;
    const held = this.#clientByPeer.get(name);
    if (held !== undefined) return held;
    const client = this.#open(name, peer);
    // A new peer may have no fingerprint yet. The next call tries again.
    if (peer.tls_fingerprint !== undefined) this.#clientByPeer.set(name, client);
    return client;
  }

  #open(name: string, peer: Peer): Client {
    const { auth, client } = this.#hub;
    const isDirect =
      this.#probes.get(name)?.type !== "silent" &&
      peer.tls_fingerprint !== undefined &&
      peer.api_access === "full" &&
      // A recovery token works on one host only.
      auth.type !== "recovery";
    if (!isDirect || peer.tls_fingerprint === undefined) return client.viaPeer(peer.id);
    return openClient({
      endpoints: [addressOf(this.#compose, name)],
      trust: pinned(peer.tls_fingerprint),
      auth,
      timeoutMs: this.#timeoutMs,
    });
  }
}
