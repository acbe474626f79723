import {
  attribute,
  attributesFrom,
  closeNetlink,
  NETLINK_NETFILTER,
  NLM_F_DUMP,
  NLM_F_REQUEST,
  openNetlink,
  requestOn,
  valueAt,
} from "./netlink.ts";

/** Reads the counters of the elements of an nftables set in the family `inet`. Empty if there is no such set. */
export type SetCounters = (table: string, set: string) => ElementCounter[];

export interface ElementCounter {
  /** Each part of a concatenation is padded to four bytes. */
  readonly key: Buffer;
  readonly packets: number;
  readonly bytes: number;
}

/** Keeps its socket open, because closing a socket blocks until the kernel has freed deleted rules. */
export function kernelSetCounters(): SetCounters {
  let fd: number | undefined;
  return (table, set) => {
    fd ??= openNetlink(NETLINK_NETFILTER);
    if (fd === undefined) return [];
    const body = Buffer.concat([INET, name(LIST_TABLE, table), name(LIST_SET, set)]);
    const answer = requestOn(fd, NFT_MSG_GETSETELEM, NLM_F_REQUEST | NLM_F_DUMP, body);
    if (answer !== undefined) return answer.flatMap((message) => countersFrom(message.body));
    closeNetlink(fd);
    fd = undefined;
    return [];
  };
}

const NFT_MSG_GETSETELEM = (10 << 8) | 13;
/** struct nfgenmsg. */
const INET = Buffer.from([1, 0, 0, 0]);
/** The attributes, as in linux/netfilter/nf_tables.h. */
const LIST_TABLE = 1;
const LIST_SET = 2;
const LIST_ELEMENTS = 3;
const ELEM_KEY = 1;
const ELEM_EXPR = 7;
const DATA_VALUE = 1;
const EXPR_DATA = 2;
const COUNTER_BYTES = 1;
const COUNTER_PACKETS = 2;

const name = (type: number, text: string): Buffer => attribute(type, Buffer.from(`${text}\0`, "latin1"));

function countersFrom(body: Buffer): ElementCounter[] {
  return attributesFrom(valueAt(body.subarray(INET.length), LIST_ELEMENTS)).map(({ value: element }) => {
    const counter = valueAt(element, ELEM_EXPR, EXPR_DATA);
    const packets = numberOf(valueAt(counter, COUNTER_PACKETS));
    const bytes = numberOf(valueAt(counter, COUNTER_BYTES));
    return { key: valueAt(element, ELEM_KEY, DATA_VALUE), packets, bytes };
  });
}

const numberOf = (value: Buffer): number => (value.length === 8 ? Number(value.readBigUInt64BE()) : 0);
