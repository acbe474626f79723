import {
  attribute,
  attributesFrom,
  closeNetlink,
  NETLINK_NETFILTER,
  type NetlinkMessage,
  NLM_F_REQUEST,
  openNetlink,
  requestOn,
} from "./netlink.ts";

/**
 * The kernel's counter of changes to nftables in this network namespace. Comparing it is much faster than listing a table
 * with a thousand services.
 */
export interface NftGeneration {
  /** Undefined if the kernel does not answer. The caller must then list the table instead. */
  read(): number | undefined;
  /** Whether a table of the family `inet` exists. Undefined if the kernel does not answer. */
  hasTable(name: string): boolean | undefined;
}

/** Keeps its socket open, because closing a socket blocks until the kernel has freed deleted rules. */
export function kernelGeneration(): NftGeneration {
  let fd: number | undefined;
  return {
    read: () => {
      fd ??= openNetlink(NETLINK_NETFILTER);
      if (fd === undefined) return undefined;
      const answer = requestOn(fd, NFT_MSG_GETGEN, NLM_F_REQUEST, Buffer.alloc(NFGENMSG_BYTES));
      if (answer !== undefined) return generationFrom(answer);
      closeNetlink(fd);
      fd = undefined;
      return undefined;
    },
    hasTable: (name) => {
      const wanted = attribute(NFTA_TABLE_NAME, Buffer.from(`${name}\0`, "latin1"));
      const header = Buffer.from([NFPROTO_INET, 0, 0, 0]);
      fd ??= openNetlink(NETLINK_NETFILTER);
      if (fd === undefined) return undefined;
      return requestOn(fd, NFT_MSG_GETTABLE, NLM_F_REQUEST, Buffer.concat([header, wanted])) !== undefined;
    },
  };
}

const NFT_MSG_GETTABLE = (10 << 8) | 1;
const NFT_MSG_NEWGEN = (10 << 8) | 15;
const NFT_MSG_GETGEN = (10 << 8) | 16;
const NFPROTO_INET = 1;
const NFTA_TABLE_NAME = 1;
const NFTA_GEN_ID = 1;
const NFGENMSG_BYTES = 4;

/** Parses NFT_MSG_NEWGEN. nftables uses big-endian numbers. */
export function generationFrom(messages: readonly NetlinkMessage[]): number | undefined {
  const message = messages.find(({ type }) => type === NFT_MSG_NEWGEN);
  const attributes = attributesFrom(message?.body.subarray(NFGENMSG_BYTES) ?? Buffer.alloc(0));
  return attributes.find(({ type, value }) => type === NFTA_GEN_ID && value.length === 4)?.value.readUInt32BE(0);
}
