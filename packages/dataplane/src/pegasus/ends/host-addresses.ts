import { networkInterfaces } from "node:os";
import { formatAddress } from "../../base/addresses/cidr.ts";
import { type HostFacts, hostFactsOf } from "../../plan/contract/host-facts.ts";
import * as TIMERS from "../flows/timers.ts";
import { isBindable } from "../link/socket.ts";

const MAX_CACHED = 10_000;

/** The addresses and networks of this host, cached for about a second. */
export type HostAddresses = Pick<HostFacts, "isHostAddress" | "isNeighbour">;

export function createHostAddresses(nowMs: () => number): HostAddresses {
  const isOwnByAddress = new Map<string, boolean>();
  let listed = hostFactsOf();
  let readAt = Number.NEGATIVE_INFINITY;
  const current = (): HostFacts => {
    if (nowMs() - readAt <= TIMERS.hostAddressesCacheMs && isOwnByAddress.size <= MAX_CACHED) return listed;
    listed = listAddresses() ?? listed;
    isOwnByAddress.clear();
    readAt = nowMs();
    return listed;
  };
  return {
    isHostAddress: (address) => {
      const facts = current();
      const text = formatAddress(address);
      // Also try to bind the address, because Node's list omits interfaces without a carrier.
      const isOwn = isOwnByAddress.get(text) ?? (facts.isHostAddress(address) || isBindable(address) === true);
      isOwnByAddress.set(text, isOwn);
      return isOwn;
    },
    isNeighbour: (address) => current().isNeighbour(address),
  };
}

/** Undefined if the kernel does not list the addresses, for example because the process has no free descriptor. */
function listAddresses(): HostFacts | undefined {
  try {
    const addresses = Object.values(networkInterfaces()).flatMap((all = []) => all.flatMap(({ cidr }) => cidr ?? []));
    return hostFactsOf({ links: [{ name: "", is_uplink: false, addresses }] });
  } catch {
    return undefined;
  }
}
