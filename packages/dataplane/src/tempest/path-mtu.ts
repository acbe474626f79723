import { createSocket, type Socket } from "node:dgram";
import type { DesiredTunnel } from "../planning/desired.ts";
import { PATH_PROBE_PORT } from "../planning/names.ts";
import { TUNNEL_MTU } from "../planning/tunnel.ts";

/**
 * Finds the paths that drop the tunnel's largest packets, even if ICMP is filtered (RFC 8899). Each peer returns a small
 * packet and one of full size through the tunnel. If only the small one comes back several times, the path is too narrow.
 */

interface Path {
  /** When to evaluate the last packets or to send the next ones. */
  dueAt: number;
  /** Whether packets have been sent that were not evaluated yet. */
  isProbing: boolean;
  isSmallBack: boolean;
  isFullBack: boolean;
  /** How many times in a row only the small packet has come back. */
  losses: number;
}

const ANSWER_MS = 1_000;
const PROBE_EVERY_MS = 15_000;
const MAX_LOSSES = 3;
const SMALL_BYTES = 1;
/** Without the headers of IPv6 and UDP. */
const FULL_BYTES = TUNNEL_MTU - 48;
const PROBE = 1;
const ANSWER = 2;

export class PathMtu {
  readonly #pathByAddress = new Map<string, Path>();
  #socket: Socket | undefined;

  /** How soon to call `advance` again. */
  delayMs(now: number): number {
    const dueAt = [...this.#pathByAddress.values()].map((path) => path.dueAt);
    return Math.max(Math.min(now + PROBE_EVERY_MS, ...dueAt) - now, 0);
  }

  /**
   * Evaluates the paths to these peers and sends the next packets.
   * @returns the peers whose paths have turned out to be too narrow.
   */
  advance({ overlayAddress, peers }: DesiredTunnel, now: number): string[] {
    this.#socket ??= this.#open(overlayAddress);
    const known = new Map(this.#pathByAddress);
    this.#pathByAddress.clear();
    return peers.flatMap(({ peerId, overlayAddress: address }) => {
      const path = known.get(address) ?? newPath(now);
      this.#pathByAddress.set(address, path);
      if (now < path.dueAt) return [];
      evaluate(path, now);
      if (path.losses >= MAX_LOSSES) {
        this.#pathByAddress.set(address, newPath(now + PROBE_EVERY_MS));
        return [peerId];
      }
      if (now < path.dueAt) return [];
      Object.assign(path, { isProbing: true, isSmallBack: false, isFullBack: false, dueAt: now + ANSWER_MS });
      for (const bytes of [SMALL_BYTES, FULL_BYTES]) this.#send(Buffer.alloc(bytes, PROBE), address);
      return [];
    });
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
    this.#pathByAddress.clear();
  }

  /** Fails while the tunnel's interface has no address yet. The next call of `advance` tries again. */
  #open(ownAddress: string): Socket {
    const socket = createSocket("udp6", (packet, { address }) => {
      const path = this.#pathByAddress.get(address);
      if (packet[0] === PROBE) this.#send(Buffer.alloc(packet.length, ANSWER), address);
      else if (path !== undefined) path[packet.length > SMALL_BYTES ? "isFullBack" : "isSmallBack"] = true;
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

/** Counts a loss, or schedules the next regular probe if there is none. */
function evaluate(path: Path, now: number): void {
  if (!path.isProbing) return;
  path.isProbing = false;
  if (path.isFullBack) path.losses = 0;
  else if (path.isSmallBack) path.losses += 1;
  if (path.losses === 0) path.dueAt = now + PROBE_EVERY_MS;
}

const newPath = (dueAt: number): Path => ({
  ...{ dueAt, losses: 0 },
  ...{ isProbing: false, isSmallBack: false, isFullBack: false },
});
