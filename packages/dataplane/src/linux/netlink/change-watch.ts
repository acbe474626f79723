import { drainNetlink, listenNetlink, NETLINK_ROUTE } from "./netlink.ts";

/**
 * Detects whether the interfaces, addresses, routes, rules, qdiscs or forwarding settings of this network namespace may
 * have changed. The kernel reports such changes by netlink, which avoids polling. The watch does not cover aliases or
 * neighbours.
 */
export interface ChangeWatch {
  /** Returns true the first time, and if anything may have changed since the last call. */
  hasChanged(): boolean;
}

export function kernelChangeWatch(): ChangeWatch {
  let route: number | undefined;
  return {
    hasChanged: () => {
      if (route !== undefined) return hasChanged(route);
      // If the kernel refuses the socket, each call returns true.
      route = listenNetlink(NETLINK_ROUTE, GROUPS);
      return true;
    },
  };
}

/** The notification groups. Neighbours are left out, because they change constantly on a busy network. */
const GROUPS =
  0x1 | // links
  0x8 | // queues and classes
  0x10 | // addresses of IPv4
  0x40 | // routes of IPv4
  0x80 | // rules of IPv4
  0x100 | // addresses of IPv6
  0x400 | // routes of IPv6
  0x40000 | // rules of IPv6
  0x800000 | // forwarding of IPv4
  0x1000000; // forwarding of IPv6

function hasChanged(fd: number): boolean {
  let hasMessage = false;
  const isWhole = drainNetlink(fd, () => {
    hasMessage = true;
  });
  return hasMessage || !isWhole;
}
