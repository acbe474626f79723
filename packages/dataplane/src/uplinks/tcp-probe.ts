import { connect } from "node:net";
import type { WireguardEndpoint } from "../tempest/wireguard.ts";

/** The timeout expires before the kernel's second retransmission of the SYN. */
const CONNECT_MS = 2_500;

/**
 * Connects from one of this host's addresses, and calls `answered` if that succeeds. Closes the connection with a
 * reset, which takes the fewest packets.
 */
export function askByTcp(from: string, { address, port }: WireguardEndpoint, answered: () => void): void {
  const socket = connect({ host: address, port, localAddress: from, timeout: CONNECT_MS }, () => {
    socket.resetAndDestroy();
    answered();
  });
  for (const event of ["error", "timeout"]) socket.on(event, () => socket.destroy());
  socket.unref();
}
