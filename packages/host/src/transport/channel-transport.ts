import type { Crypto, LinkId } from "@arctic/core";
import { Channel } from "@arctic/core/channel";
import type { Clock, DialRequest, Transport, TransportEvent } from "@arctic/core/host";
import { messageOf } from "@arctic/core/internal/base";
import type { Pipe } from "./pipe.ts";

export interface ChannelTransportOptions {
  readonly crypto: Pick<Crypto, "randomBytes">;
  readonly clock: Clock;
  /** Opens a connection to an address, where it may expect a peer. Rejects with an Error that has a readable message. */
  readonly connect: (address: string, peer: DialRequest["peer"]) => Promise<Pipe>;
}

/** The placeholder address for a connection that the application has opened. */
export const GIVEN = "given-connection:1";

/** If more bytes than this are queued for a slow receiver, its link is dropped. Gossip repairs the loss. */
const SEND_BUFFER_BYTES = 4 * 1024 * 1024;
const OPEN_TIMEOUT_MS = 10_000;
/** The maximum number of incoming connections whose handshake is unfinished. */
const MAX_HANDSHAKES = 64;

interface Link {
  readonly id: LinkId;
  readonly pipe: Pipe;
  readonly channel: Channel;
  /** Where the connection comes from. Absent if this side has dialled. */
  readonly remoteHost: string | undefined;
  /** `closing`: this side has closed the link, and delivers nothing more. */
  state: "opening" | "open" | "closing";
}

/** Carries links over connections that need no encryption of their own: each link has core's secure channel inside. */
export class ChannelTransport implements Transport {
  readonly #options: ChannelTransportOptions;
  readonly #links = new Map<LinkId, Link>();
  #listener: ((event: TransportEvent) => void) | undefined;
  readonly #given: Pipe[] = [];
  #count = 0;
  #isOnline = true;

  constructor(options: ChannelTransportOptions) {
    this.#options = options;
  }

  start(listener: (event: TransportEvent) => void): void {
    this.#listener = listener;
  }

  /** True while a link is closing, so its last messages may still be in flight. */
  get isClosing(): boolean {
    return [...this.#links.values()].some(({ state }) => state === "closing");
  }

  /** Going offline closes all links, and refuses new links. */
  setOnline(isOnline: boolean): void {
    this.#isOnline = isOnline;
    if (!isOnline) for (const id of this.#links.keys()) this.close(id);
  }

  /** Queues a connection that is already open. The next dial of `GIVEN` that expects no particular peer uses it. */
  give(pipe: Pipe): void {
    this.#given.push(pipe);
  }

  dial(request: DialRequest): void {
    const { dial, address } = request;
    const failed = (reason: string) => this.#emit({ type: "dial_failed", dial, reason });
    this.#connect(request).then(
      (pipe) => {
        const opened = (link: LinkId, binding: Uint8Array) =>
          this.#emit({ type: "opened", direction: "out", link, binding, dial, address });
        this.#adopt(pipe, undefined, opened, () => failed("the connection was closed during setup"));
      },
      (error: unknown) => failed(messageOf(error)),
    );
  }

  /** Accepts a connection that the other side has opened. `remoteHost` is the other side's address, if known. */
  accept(pipe: Pipe, remoteHost: string): void {
    this.#evictHandshake();
    const opened = (link: LinkId, binding: Uint8Array) =>
      this.#emit({ type: "opened", direction: "in", link, binding, remoteHost });
    this.#adopt(pipe, remoteHost, opened, () => undefined);
  }

  send(id: LinkId, text: string): void {
    const link = this.#links.get(id);
    if (link?.state !== "open") return;
    if (link.pipe.bufferedBytes + text.length > SEND_BUFFER_BYTES) link.pipe.close();
    else for (const message of link.channel.seal(text)) link.pipe.send(message);
  }

  close(id: LinkId): void {
    const link = this.#links.get(id);
    if (link === undefined) return;
    link.state = "closing";
    link.pipe.close();
  }

  stop(): void {
    this.#listener = undefined;
    for (const { pipe } of this.#links.values()) pipe.close();
    this.#links.clear();
  }

  async #connect({ address, peer }: DialRequest): Promise<Pipe> {
    if (!this.#isOnline) throw new Error("this device is offline");
    if (address !== GIVEN) return this.#options.connect(address, peer);
    const pipe = peer === undefined ? this.#given.shift() : undefined;
    if (pipe === undefined) throw new Error("the application's connection has ended");
    return pipe;
  }

  /**
   * If too many handshakes are pending, drops the oldest handshake of the host that has the most. A flood of
   * connections therefore displaces its own handshakes.
   */
  #evictHandshake(): void {
    const opening = [...this.#links.values()].filter(
      ({ state, remoteHost }) => state === "opening" && remoteHost !== undefined,
    );
    if (opening.length < MAX_HANDSHAKES) return;
    const countByHost = new Map<string | undefined, number>();
    for (const { remoteHost } of opening) countByHost.set(remoteHost, (countByHost.get(remoteHost) ?? 0) + 1);
    const most = Math.max(...countByHost.values());
    const oldest = opening.find(({ remoteHost }) => countByHost.get(remoteHost) === most);
    if (oldest !== undefined) this.close(oldest.id);
  }

  #adopt(
    pipe: Pipe,
    remoteHost: string | undefined,
    onOpened: (link: LinkId, binding: Uint8Array) => void,
    onFailed: () => void,
  ): void {
    if (this.#listener === undefined || !this.#isOnline) {
      pipe.close();
      onFailed();
      return;
    }
    this.#count += 1;
    const channel = new Channel(this.#options.crypto, remoteHost === undefined ? "initiator" : "responder");
    const link: Link = { id: `link-${this.#count}`, pipe, channel, remoteHost, state: "opening" };
    this.#links.set(link.id, link);
    const cancel = this.#options.clock.after(OPEN_TIMEOUT_MS, () => this.close(link.id));
    let isOpened = false;
    const onMessage = (message: Uint8Array) => {
      if (link.state === "closing") return;
      try {
        const { answer, binding, text } = channel.receive(message);
        if (answer !== undefined) pipe.send(answer);
        if (binding !== undefined) {
          cancel();
          isOpened = true;
          link.state = "open";
          onOpened(link.id, binding);
        }
        if (text !== undefined) this.#emit({ type: "received", link: link.id, text });
      } catch {
        // The message was tampered with, or the other side does not speak this protocol.
        link.state = "closing";
        pipe.close();
      }
    };
    pipe.start(onMessage, () => {
      cancel();
      if (!this.#links.delete(link.id)) return;
      if (isOpened) this.#emit({ type: "closed", link: link.id });
      else onFailed();
    });
    if (channel.greeting !== undefined) pipe.send(channel.greeting);
  }

  #emit(event: TransportEvent): void {
    this.#listener?.(event);
  }
}
