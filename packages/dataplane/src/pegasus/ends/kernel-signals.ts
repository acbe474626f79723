import { randomInt } from "node:crypto";
import { TPROXY_MARK } from "../../plan/desired/mark.ts";
import { SIGNALS, type Signal } from "../../plan/nftables/endpoint-chains.ts";
import type { Endpoint } from "../frames/frame.ts";
import { acceptedEndpoints } from "../link/socket.ts";
import type { HalfOpenConnection } from "../liveness/half-open-resets.ts";
import type { EndpointKernel } from "../liveness/watched-connection.ts";
import { keepAlive, probeNow, sampleEndpoint, tolerateSilence } from "../splice/lan-socket.ts";
import { emptySegment, sendPacket } from "./syn-packet.ts";

/** Carries out the decisions of pegasus/liveness. nftables/endpoint-chains.ts has the rules that receive the signals. */

export const ENDPOINT_KERNEL: EndpointKernel<number> = {
  sample: sampleEndpoint,
  probe: probeNow,
  keepAlive,
  tolerateSilence,
  mute: (fd, mute) => {
    // The signal uses the addresses as they appear in incoming packets.
    const ends = acceptedEndpoints(fd);
    if (ends !== undefined) sendSignal(`mute_${mute}`, ends.destination, ends.source, TPROXY_MARK);
  },
};

export function renewEvidence(server: Endpoint, mark: number): void {
  sendSignal("renew_evidence", server, server, mark);
}

export function revokeEvidence(server: Endpoint): void {
  sendSignal("revoke_evidence", server, server, TPROXY_MARK);
}

const ACK_FLAG = 0x10;

/**
 * Sends an ACK with a random sequence number. Its zero window tells the host's chain `tcp_answers` to let the following
 * reset pass.
 */
export function sendStrayAck({ source, destination, mark }: HalfOpenConnection): void {
  sendPacket(emptySegment({ source, destination }, ACK_FLAG, randomInt(2 ** 32)), mark);
}

function sendSignal(signal: Signal, source: Endpoint, destination: Endpoint, mark: number): void {
  sendPacket(emptySegment({ source, destination }, 0, SIGNALS[signal]), mark);
}
