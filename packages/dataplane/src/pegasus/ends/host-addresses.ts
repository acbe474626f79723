import { networkInterfaces } from "node:os";
import {
  type Cidr,
  formatAddress,
  type IpAddress,
  isInCidr,
  networkOf,
  parseSocketAddress,
} from "../../addresses/cidr.ts";
import { isBindable } from "../link/socket.ts";

const READ_AGAIN_MS = 1000;
const MAX_CACHED = 10_000;

/** The addresses and networks of this host, at most about a second old. */
export interface HostAddresses {
  /**
   * Whether the kernel treats the address as this host's own or as a broadcast address. This includes the addresses of
   * interfaces without carrier, which Node's list of interfaces omits.
   */
  isHostAddress(address: IpAddress): boolean;
  /** Whether the address belongs to a network that this host is connected to. */
  isNeighbour(address: IpAddress): boolean;
}

export function createHostAddresses(nowMs: () => number): HostAddresses {
  let isOwnByAddress = new Map<string, boolean>();
  let networks: readonly Cidr[] = [];
  let readAt = Number.NEGATIVE_INFINITY;
  const refresh = (): void => {
    if (nowMs() - readAt <= READ_AGAIN_MS && isOwnByAddress.size <= MAX_CACHED) return;
    const found = readInterfaces();
    isOwnByAddress = new Map([...found.own].map((own) => [own, true]));
    networks = found.networks;
    readAt = nowMs();
  };
  return {
    isHostAddress: (address) => {
      refresh();
      const text = formatAddress(address);
      const known = isOwnByAddress.get(text);
      if (known !== undefined) return known;
      const isOwn = isBindable(address) === true;
      isOwnByAddress.set(text, isOwn);
      return isOwn;
    },
    isNeighbour: (address) => {
      refresh();
      return networks.some((network) => isInCidr(network, address));
    },
  };
}

function readInterfaces(): { own: Set<string>; networks: Cidr[] } {
  const own = new Set<string>();
  const networks: Cidr[] = [];
  for (const { address, cidr } of Object.values(networkInterfaces()).flatMap((entries) => entries ?? [])) {
    const parsed = parseSocketAddress(address);
    if (parsed !== undefined) own.add(formatAddress(parsed));
    const network = cidr === null ? undefined : networkOf(cidr);
    if (network === undefined) continue;
    networks.push(network);
    if (network.family !== 4 || network.prefix >= 31) continue;
    const hosts = (1n << BigInt(32 - network.prefix)) - 1n;
    own.add(formatAddress({ family: 4, value: network.network | hosts }));
  }
  return { own, networks };
}
