import type { Duplex } from "node:stream";
import type { PegasusPeer } from "../contract.ts";
import type { Flow } from "../flows/flow.ts";
import type { Mux } from "../flows/mux.ts";
import * as TIMERS from "../flows/timers.ts";
import type { TlsIdentity } from "../link/certificate.ts";
import { handshake } from "../link/system-network.ts";
import type { Attempt } from "../peers/dial.ts";
import { isDialError } from "../peers/network.ts";
import type { PeerLinks } from "../peers/peer-links.ts";
import { FlowStream } from "./flow-stream.ts";

/**
 * The client of one relay. Uses the relay to connect to peers that this host cannot reach directly, and listens at the
 * relay for peers that cannot reach this host.
 */

export interface RelayClientOptions {
  readonly identity: TlsIdentity;
  readonly relay: PegasusPeer;
  /** The links to the relay. */
  readonly links: () => PeerLinks | undefined;
  /** Whether other peers open flows to this host. */
  readonly isListening: () => boolean;
  /** Handles a connection that a peer has opened over the relay. The TLS handshake has not started yet. */
  readonly accept: (stream: Duplex) => void;
}

export class RelayClient {
  readonly #options: RelayClientOptions;
  readonly #streams = new Set<FlowStream>();
  /** The stream that waits for a peer, or `soon` while there is no link to the relay. */
  #listening: FlowStream | "soon" | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: RelayClientOptions) {
    this.#options = options;
  }

  get relay(): PegasusPeer {
    return this.#options.relay;
  }

  /** An attempt to reach a peer over this relay. */
  attemptTo(fingerprint: string): Attempt {
    const { links: linksTo, relay, identity } = this.#options;
    const where = `the relay ${relay.peerId}`;
    return {
      afterMs: TIMERS.relayAfterMs,
      begin: (done) => {
        const dial = { cancel: (): void => {}, isCancelled: false };
        const links = linksTo();
        whenUp(links, (mux) => {
          if (dial.isCancelled) return;
          if (mux === undefined) {
            done({ error: `${where}: ${links?.lastError ?? "no link to it"}` });
            return;
          }
          const fail = () => done({ error: `${where}: the peer is not linked to it` });
          const stream = this.#keep(mux.open({ type: "relay_connect", fingerprint }), () => {
            stream.off("close", fail);
            dial.cancel = handshake(stream, { identity, kind: "link", fingerprint, where }, (result) =>
              done(isDialError(result) ? result : { ...result, relayId: relay.peerId }),
            );
          });
          stream.once("close", fail);
          dial.cancel = () => {
            stream.off("close", fail);
            stream.destroy();
          };
        });
        return () => {
          dial.isCancelled = true;
          dial.cancel();
        };
      },
    };
  }

  /** Waits at the relay for a peer, if this host is not waiting yet. */
  listen(): void {
    const { links, isListening, accept } = this.#options;
    if (this.#listening !== undefined || this.#isClosed || !isListening()) return;
    this.#listening = "soon";
    whenUp(links(), (mux) => {
      if (mux === undefined) {
        this.#listenLater();
        return;
      }
      const stream = this.#keep(mux.open({ type: "relay_listen" }), () => {
        this.#listening = undefined;
        accept(stream);
        this.listen();
      });
      this.#listening = stream;
      stream.once("close", () => {
        if (this.#listening === stream) this.#listenLater();
      });
    });
  }

  /** Ends everything that this relay carries, because the relay does not answer. The links look for another path. */
  lost(): void {
    for (const stream of [...this.#streams]) stream.destroy(new Error("the link to the relay was lost"));
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.lost();
  }

  #listenLater(): void {
    this.#listening = "soon";
    clearTimeout(this.#timer);
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#listening = undefined;
      this.listen();
    }, TIMERS.relayListenAgainMs).unref();
  }

  #keep(flow: Flow, accepted: () => void): FlowStream {
    const stream = new FlowStream(flow, accepted);
    this.#streams.add(stream);
    stream.on("error", () => {});
    stream.once("close", () => this.#streams.delete(stream));
    return stream;
  }
}

function whenUp(links: PeerLinks | undefined, take: (mux: Mux | undefined) => void): void {
  // An attempt must not fail before `begin` has returned.
  if (links === undefined) setImmediate(take, undefined);
  else links.whenUp(TIMERS.relayLinkWaitMs, take);
}
