import { addressToBytes, parseAddress } from "../../addresses/cidr.ts";
import { lastError, libc } from "../libc.ts";
import { attribute, changeByNetlink, NETLINK_ROUTE } from "./netlink.ts";

/** Makes the kernel probe a neighbour by ARP or NDP (rtnetlink(7)). `ip neighbour` of iproute2 5.15 cannot start a resolution. */

export interface NeighbourProbe {
  readonly address: string;
  readonly link: string;
  /**
   * Whether the neighbour table has the neighbour's MAC address. The kernel then confirms that address, and keeps using
   * it meanwhile.
   */
  readonly isResolved: boolean;
}

const RTM_NEWNEIGH = 28;
const NLM_F_REPLACE = 0x100;
const NLM_F_CREATE = 0x400;
const NDMSG_BYTES = 12;
const NDA_DST = 1;
const NUD_PROBE = 0x10;
const NTF_USE = 0x1;
const ADDRESS_FAMILY = { 4: 2, 6: 10 } as const;

/** The outcome appears in the neighbour table. @throws Error if the kernel refuses. */
export function probeNeighbour({ address: text, link, isResolved }: NeighbourProbe): void {
  const what = `the neighbour ${text} on ${link}`;
  const address = parseAddress(text);
  if (address === undefined) throw new Error(`${what} has no IP address`);
  const index = libc().if_nametoindex(link);
  if (index === 0) throw lastError("if_nametoindex", what);
  const header = Buffer.alloc(NDMSG_BYTES);
  header.writeUInt8(ADDRESS_FAMILY[address.family], 0);
  header.writeUInt32LE(index, 4);
  if (isResolved) header.writeUInt16LE(NUD_PROBE, 8);
  else header.writeUInt8(NTF_USE, 10);
  const body = Buffer.concat([header, attribute(NDA_DST, Buffer.from(addressToBytes(address)))]);
  changeByNetlink(NETLINK_ROUTE, RTM_NEWNEIGH, NLM_F_REPLACE | (isResolved ? 0 : NLM_F_CREATE), body, what);
}
