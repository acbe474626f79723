import { createSocket, type Socket } from "node:dgram";
import type { Within } from "../linux/namespace.ts";
import type { DesiredTunnel } from "../planning/desired.ts";
import { PATH_PROBE_PORT } from "../planning/names.ts";
import { tunnelBytes } from "../planning/tunnel.ts";
import { PathMtu, SMALL } from "./path-mtu.ts";

/** Sends probes through the tunnel to each peer, and returns theirs. */

const PROBE = 1;
const ANSWER = 2;
/** The headers of IPv6 and UDP. */
const HEADER_BYTES = 48;
const LONGEST_DELAY_MS = 15_000;

const bytesOf = (size: number): number => (size === SMALL ? 1 : tunnelBytes(size) - HEADER_BYTES);
const sizeOf = (bytes: number): number => (bytes === 1 ? SMALL : bytes - bytesOf(1) + 1);

export class PathProbes {
  readonly #within: Within;
  #pathByPeer = new Map<string, PathMtu>();
  #pathByAddress = new Map<string, PathMtu>();
  /** The peers with a session. WireGuard would queue the probes to the others, in 64 kB each. */
  #reachable: ReadonlySet<string> = new Set();
  #socket: Socket | undefined;

  /** @param within enters the namespace of the tunnel's interface. */
  constructor(within: Within) {
    this.#within = within;
  }

  /** By peer id. */
  get paths(): ReadonlyMap<string, Pick<PathMtu, "mtu" | "answeredAt">> {
    return this.#pathByPeer;
  }

  /** How soon to call `advance` again. */
  delayMs(now: number): number {
    const dueAt = [...this.#reachable].flatMap((peerId) => this.#pathByPeer.get(peerId)?.dueAt ?? []);
    return Math.max(Math.min(now + LONGEST_DELAY_MS, ...dueAt) - now, 0);
  }

  /** Follows the plan. */
  setPeers({ peers }: DesiredTunnel): void {
    const paths = peers.map((peer) => ({ ...peer, path: this.#pathByPeer.get(peer.peerId) ?? new PathMtu() }));
    this.#pathByPeer = new Map(paths.map(({ peerId, path }) => [peerId, path]));
    this.#pathByAddress = new Map(paths.map(({ overlayAddress, path }) => [overlayAddress, path]));
  }

  /**
   * Evaluates the paths and sends the next probes.
   * @param reachable the peers with a session. The first probes of a session are due at once.
   * @param now a monotonic time.
   * @returns the peers whose paths have turned out to be too narrow.
   */
  advance({ overlayAddress, peers }: DesiredTunnel, reachable: ReadonlySet<string>, now: number): string[] {
    this.#socket ??= this.#open(overlayAddress);
    for (const peerId of reachable) if (!this.#reachable.has(peerId)) this.#pathByPeer.get(peerId)?.restart();
    this.#reachable = reachable;
    return peers.flatMap(({ peerId, overlayAddress: address }) => {
      const { sizes = [], isNarrow = false } = this.#pathByPeer.get(peerId)?.advance(now) ?? {};
      if (reachable.has(peerId)) for (const size of sizes) this.#send(Buffer.alloc(bytesOf(size), PROBE), address);
      return isNarrow ? [peerId] : [];
    });
  }

  /** Sends a small probe to each of these peers. */
  greet(peers: DesiredTunnel["peers"]): void {
    for (const { overlayAddress } of peers) this.#send(Buffer.of(PROBE), overlayAddress);
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
    this.#pathByPeer.clear();
    this.#pathByAddress.clear();
  }

  /** Fails while the tunnel's interface has no address yet. The next call of `advance` tries again. */
  #open(ownAddress: string): Socket {
    const socket = createSocket({
      type: "udp6",
      // Node creates the socket when this has answered.
      lookup: (address, _options, done) => process.nextTick(() => this.#within(() => done(null, address, 6))),
    });
    socket.on("message", (packet, { address }) => {
      if (packet[0] === PROBE) this.#send(Buffer.alloc(packet.length, ANSWER), address);
      else this.#pathByAddress.get(address)?.receive(sizeOf(packet.length), performance.now());
    });
    socket.on("error", () => {
      if (this.#socket !== socket) return;
      this.#socket = undefined;
      socket.close();
    });
    return socket.bind(PATH_PROBE_PORT, ownAddress).unref();
  }

  #send(packet: Buffer, address: string): void {
    this.#socket?.send(packet, PATH_PROBE_PORT, address, () => {});
  }
}
