import {
  drainNetlink,
  listenNetlink,
  NETLINK_ROUTE,
  NLM_F_DUMP,
  NLM_F_REQUEST,
  requestNetlink,
  valueAt,
} from "./netlink.ts";

/**
 * Detects whether the interfaces, addresses, routes, rules, qdiscs or forwarding settings of this network namespace may
 * have changed. The kernel reports such changes by netlink, which avoids polling. It does not report aliases
 * or neighbours.
 */
export interface ChangeWatch {
  /** Returns true the first time, and if anything may have changed since the last call. */
  hasChanged(): boolean;
  /** Returns a text that changes with the aliases and the permanent neighbours. Undefined if the kernel refuses. */
  readUnreported?(): string | undefined;
}

export function kernelChangeWatch(): Required<ChangeWatch> {
  let route: number | undefined;
  return {
    hasChanged: () => {
      if (route !== undefined) return hasChanged(route);
      // If the kernel refuses the socket, each call returns true.
      route = listenNetlink(NETLINK_ROUTE, GROUPS);
      return true;
    },
    readUnreported,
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

const RTM_GETLINK = 18;
const RTM_GETNEIGH = 30;
/** The sizes of struct ifinfomsg and struct ndmsg, which both have the interface's index at offset 4. */
const LINK_BYTES = 16;
const NEIGHBOUR_BYTES = 12;
const IFLA_IFALIAS = 20;
const NDA_DST = 1;
const NDA_LLADDR = 2;
const NUD_PERMANENT = 0x80;

function readUnreported(): string | undefined {
  const dump = (type: number, bytes: number) =>
    requestNetlink(NETLINK_ROUTE, type, NLM_F_REQUEST | NLM_F_DUMP, Buffer.alloc(bytes))?.map(({ body }) => body);
  const links = dump(RTM_GETLINK, LINK_BYTES);
  const neighbours = dump(RTM_GETNEIGH, NEIGHBOUR_BYTES)?.filter((body) => body.readUInt16LE(8) & NUD_PERMANENT);
  if (links === undefined || neighbours === undefined) return undefined;
  const lineOf = (body: Buffer, headerBytes: number, ...types: number[]): string =>
    [body.readUInt32LE(4), ...types.map((type) => valueAt(body.subarray(headerBytes), type).toString("hex"))].join(" ");
  const aliases = links.map((body) => lineOf(body, LINK_BYTES, IFLA_IFALIAS));
  const permanent = neighbours.map((body) => lineOf(body, NEIGHBOUR_BYTES, NDA_DST, NDA_LLADDR));
  return [...aliases, ...permanent.sort()].join("\n");
}
