import { addressToBytes, type IpAddress } from "../../base/addresses/cidr.ts";
import { SIGNAL_PROTOCOL } from "../../plan/contract/excess.ts";
import { ENTRY_ROLE, TPROXY_MARK } from "../../plan/desired/mark.ts";
import { sendPacket } from "./syn-packet.ts";

/** The packets with which a worker fills the sets of nftables/excess-chains.ts. These packets never leave the host. */

/** Makes the kernel keep the client's new connections away from Pegasus for a few seconds. */
export function signalExcess(client: IpAddress): void {
  sendSignal(SIGNAL_PROTOCOL.excess, client, TPROXY_MARK);
}

/**
 * Makes the kernel refuse the excess connections of a leg, instead of sending them into its tunnel.
 * @param legMark the mark of a packet that the entry has captured for the leg.
 */
export function signalProxyOnly(client: IpAddress, legMark: number): void {
  sendSignal(SIGNAL_PROTOCOL.proxyOnly, client, ((legMark & ~ENTRY_ROLE) | TPROXY_MARK) >>> 0);
}

function sendSignal(protocol: number, client: IpAddress, mark: number): void {
  const address = addressToBytes(client);
  // For IPv4, the kernel fills in the length and the checksum.
  const start =
    client.family === 4 ? [0x45, 0, 0, 0, 0, 0, 0, 0, 1, protocol, 0, 0] : [0x60, 0, 0, 0, 0, 0, protocol, 1];
  const bytes = Buffer.concat([Buffer.from(start), address, address]);
  sendPacket({ bytes, destination: { address: client, port: 0 } }, mark);
}
