import { attribute, NETLINK_NETFILTER, NLM_F_REQUEST, nested, openNetlink, requestOn } from "./netlink.ts";

/** Looks up single elements of nftables sets by netlink (linux/netfilter/nf_tables.h). */

/**
 * Returns whether a set of the family `inet` contains a key. Returns false if there is no such set.
 * @param key the parts of a concatenation, each in network byte order.
 */
export type SetLookup = (table: string, set: string, key: readonly Uint8Array[]) => boolean;

const NFT_MSG_GETSETELEM = (10 << 8) | 13;
/** struct nfgenmsg. */
const INET = Buffer.from([1, 0, 0, 0]);
const ELEMENT_LIST = { table: 1, set: 2, elements: 3 } as const;
const LIST_ELEMENT = 1;
const ELEMENT_KEY = 1;
const DATA_VALUE = 1;
const REGISTER_BYTES = 4;

/** Keeps its socket open, because closing a socket blocks until the kernel has freed deleted rules. */
export function kernelSetLookup(): SetLookup {
  let fd: number | undefined;
  return (table, set, key) => {
    fd ??= openNetlink(NETLINK_NETFILTER);
    if (fd === undefined) return false;
    const value = attribute(DATA_VALUE, Buffer.concat(key.map(padToRegisters)));
    const request = Buffer.concat([
      INET,
      attribute(ELEMENT_LIST.table, Buffer.from(`${table}\0`)),
      attribute(ELEMENT_LIST.set, Buffer.from(`${set}\0`)),
      nested(ELEMENT_LIST.elements, nested(LIST_ELEMENT, nested(ELEMENT_KEY, value))),
    ]);
    // The kernel answers with one message: the element, or an error.
    return requestOn(fd, NFT_MSG_GETSETELEM, NLM_F_REQUEST, request) !== undefined;
  };
}

function padToRegisters(part: Uint8Array): Buffer {
  return Buffer.concat([part], Math.ceil(part.length / REGISTER_BYTES) * REGISTER_BYTES);
}
