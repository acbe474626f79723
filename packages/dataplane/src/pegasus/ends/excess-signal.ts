import { addressToBytes, type IpAddress } from "../../base/addresses/cidr.ts";
import { EXCESS_SIGNAL_PROTOCOL } from "../../plan/contract/excess.ts";
import { TPROXY_MARK } from "../../plan/desired/mark.ts";
import { sendPacket } from "./syn-packet.ts";

/**
 * Makes the kernel keep the client's new connections away from Pegasus for a few seconds. The packet fills a set of
 * nftables/excess-chains.ts, and never leaves the host.
 */
export function signalExcess(client: IpAddress): void {
  const protocol = EXCESS_SIGNAL_PROTOCOL;
  const address = addressToBytes(client);
  // For IPv4, the kernel fills in the length and the checksum.
  const start =
    client.family === 4 ? [0x45, 0, 0, 0, 0, 0, 0, 0, 1, protocol, 0, 0] : [0x60, 0, 0, 0, 0, 0, protocol, 1];
  const bytes = Buffer.concat([Buffer.from(start), address, address]);
  sendPacket({ bytes, destination: { address: client, port: 0 } }, TPROXY_MARK);
}
