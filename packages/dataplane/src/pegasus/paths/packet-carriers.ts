import { parseAddress } from "../../base/addresses/cidr.ts";
import { profileOf } from "../../base/path-profiles.ts";
import type { PegasusPeer, PegasusPlan } from "../contract.ts";
import type { Flow } from "../flows/flow.ts";
import * as TIMERS from "../flows/timers.ts";
import type { Endpoint } from "../frames/frame.ts";
import type { PeerLinks } from "../peers/peer-links.ts";
import { PacketCarrier } from "./packet-carrier.ts";
import { TunnelSocket } from "./tunnel-socket.ts";

/** The tunnel's fallback for peers that WireGuard cannot reach by UDP: one carrier for each peer, and the socket for STUN. */

export class PacketCarriers {
  readonly #linksTo: (peerId: string) => PeerLinks | undefined;
  readonly #carriersByPeer = new Map<string, PacketCarrier>();
  #socket: TunnelSocket | undefined;
  #peersById: ReadonlyMap<string, PegasusPeer> = new Map();
  #isRelay = false;

  constructor(linksTo: (peerId: string) => PeerLinks | undefined) {
    this.#linksTo = linksTo;
  }

  apply({ peers, tunnelPort, stunPort, isRelay = false }: PegasusPlan): void {
    this.#peersById = new Map(peers.map((peer) => [peer.peerId, peer]));
    this.#isRelay = isRelay;
    const ports = new Map(peers.flatMap(({ peerId, packetPort: port }) => (port ? [[peerId, port]] : [])));
    for (const [peerId, carrier] of this.#carriersByPeer) {
      if (ports.get(peerId) === carrier.port) continue;
      carrier.close();
      this.#carriersByPeer.delete(peerId);
    }
    const isNeeded = isRelay || ports.size > 0;
    if (isNeeded && stunPort !== undefined) this.#socket ??= new TunnelSocket(stunPort, () => this.#isRelay);
    else this.#closeSocket();
    if (tunnelPort === undefined) return;
    for (const [peerId, port] of ports)
      if (!this.#carriersByPeer.has(peerId)) this.#carriersByPeer.set(peerId, this.#carrier(peerId, port, tunnelPort));
  }

  /** Handles a flow that the peer has opened for the tunnel's packets. */
  take(flow: Flow, peerId: string | undefined): void {
    const carrier = this.#carriersByPeer.get(peerId ?? "");
    if (carrier === undefined) {
      flow.reset("not_admitted");
      return;
    }
    carrier.take(flow);
    flow.accept();
  }

  close(): void {
    for (const carrier of this.#carriersByPeer.values()) carrier.close();
    this.#carriersByPeer.clear();
    this.#closeSocket();
  }

  #carrier(peerId: string, port: number, tunnelPort: number): PacketCarrier {
    const socket = this.#socket;
    const announced = () => endpointsOf(this.#peersById.get(peerId));
    const profile = () => profileOf(this.#peersById.get(peerId));
    const stunServers = () =>
      [...this.#peersById.values()].filter((peer) => peer.isRelay === true).flatMap(endpointsOf);
    return new PacketCarrier({
      port,
      tunnelPort,
      whenUp: (take) => {
        const links = this.#linksTo(peerId);
        if (links === undefined) take(undefined);
        // These dials use the retry budget, because the tunnel searches for absent peers continuously.
        else links.whenUp(TIMERS.packetLinkWaitMs, take, true);
      },
      ...(socket === undefined ? {} : { direct: { socket, announced, stunServers, profile } }),
    });
  }

  #closeSocket(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }
}

/** The port of the peer's tunnel at each of its addresses. */
function endpointsOf(peer: PegasusPeer | undefined): Endpoint[] {
  const port = peer?.tunnelPort;
  if (peer === undefined || port === undefined) return [];
  return peer.addresses.flatMap((text) => {
    const address = parseAddress(text);
    return address === undefined ? [] : [{ address, port }];
  });
}
