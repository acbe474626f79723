import { connect } from "node:net";
import { TCP_PROBE_TIMING } from "../../base/timing/uplinks.ts";
import type { WireguardEndpoint } from "../../tempest/wireguard.ts";

/**
 * Connects from one of this host's addresses, and calls `answered` if that succeeds. Closes the connection with a
 * reset, which takes the fewest packets.
 */
export function askByTcp(from: string, { address, port }: WireguardEndpoint, answered: () => void): void {
  const socket = connect({ host: address, port, localAddress: from, timeout: TCP_PROBE_TIMING.connectMs }, () => {
    socket.resetAndDestroy();
    answered();
  });
  for (const event of ["error", "timeout"]) socket.on(event, () => socket.destroy());
  socket.unref();
}
