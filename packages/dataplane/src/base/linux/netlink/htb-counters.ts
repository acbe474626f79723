import { libc } from "../libc.ts";
import {
  attributesFrom,
  NETLINK_ROUTE,
  type NetlinkMessage,
  NLM_F_DUMP,
  NLM_F_REQUEST,
  requestNetlink,
} from "./netlink.ts";

/** Reads the traffic of each HTB class of a device since the class was created. */
export interface HtbCounters {
  /** By the class's minor number. Empty if the kernel does not answer. */
  read(link: string): ReadonlyMap<number, ClassCount>;
}

export interface ClassCount {
  /** Bytes that passed. */
  readonly bytes: number;
  /** Packets that were dropped because the queue was full. */
  readonly drops: number;
}

export const kernelHtbCounters = (): HtbCounters => ({ read });

const RTM_NEWTCLASS = 40;
const RTM_GETTCLASS = 42;
const TCMSG_BYTES = 20;
const HTB_MAJOR = 1;
const TCA_STATS2 = 7;
const TCA_STATS_BASIC = 1;
const TCA_STATS_QUEUE = 3;

function read(link: string): ReadonlyMap<number, ClassCount> {
  const index = libc().if_nametoindex(link);
  if (index === 0) return new Map();
  const body = Buffer.alloc(TCMSG_BYTES);
  body.writeInt32LE(index, 4);
  return classCountsFrom(requestNetlink(NETLINK_ROUTE, RTM_GETTCLASS, NLM_F_REQUEST | NLM_F_DUMP, body) ?? []);
}

/**
 * Parses RTM_NEWTCLASS: struct tcmsg, then attributes. The first eight bytes of the basic statistics count the bytes. The
 * third 32-bit number of the queue statistics counts the drops.
 */
export function classCountsFrom(messages: readonly NetlinkMessage[]): Map<number, ClassCount> {
  return new Map(
    messages.flatMap(({ type, body }): [number, ClassCount][] => {
      if (type !== RTM_NEWTCLASS || body.length < TCMSG_BYTES) return [];
      // Skip the class that a leaf qdisc reports for itself, which has another major number.
      if (body.readUInt16LE(10) !== HTB_MAJOR) return [];
      const statistics = attributesFrom(body.subarray(TCMSG_BYTES)).find((one) => one.type === TCA_STATS2)?.value;
      const parts = statistics === undefined ? [] : attributesFrom(statistics);
      const basic = parts.find((one) => one.type === TCA_STATS_BASIC)?.value;
      const queue = parts.find((one) => one.type === TCA_STATS_QUEUE)?.value;
      if (basic === undefined || basic.length < 8) return [];
      const drops = queue === undefined || queue.length < 12 ? 0 : queue.readUInt32LE(8);
      return [[body.readUInt32LE(8) & 0xffff, { bytes: Number(basic.readBigUInt64LE(0)), drops }]];
    }),
  );
}
