import { setImmediate as nextTurn } from "node:timers/promises";
import type { Traffic } from "@arctic/core/match";
import { addressFromBytes } from "../../addresses/cidr.ts";
import type { Within } from "../namespace.ts";
import {
  attributesFrom,
  closeNetlink,
  datagramsOn,
  NETLINK_NETFILTER,
  NLM_F_DUMP,
  NLM_F_REQUEST,
  openNetlink,
  requestNetlink,
  sendRequest,
} from "./netlink.ts";

/** The kernel's table of tracked connections, by ctnetlink (linux/netfilter/nfnetlink_conntrack.h). */

/** One direction of an entry. `port` is that of the destination. */
export interface Tuple extends Traffic {
  readonly sourcePort: number | undefined;
  /** The identifier of an ICMP echo. */
  readonly echoId?: number | undefined;
}

export interface TrackedFlow {
  readonly original: Tuple;
  readonly reply: Tuple;
  readonly mark: number;
  /** The zone of the original direction. */
  readonly zone: number;
  readonly hasSeenReply: boolean;
  /** Whether a conntrack helper has admitted the flow as related to another connection. */
  readonly isExpected: boolean;
  hasLabel(bit: number): boolean;
}

/** Deletes the entries that pass the test, and returns their number. Throws if the kernel refuses to list them. */
export type DeleteFlows = (isOutdated: (entry: TrackedFlow) => boolean) => Promise<number>;

const IPCTNL_MSG_CT_GET = (1 << 8) | 1;
const IPCTNL_MSG_CT_DELETE = (1 << 8) | 2;
const IPCTNL_MSG_CT_GET_STATS = (1 << 8) | 5;
const CTA = { original: 1, reply: 2, status: 3, mark: 8, zone: 18, labels: 22 } as const;
const CTA_TUPLE = { ip: 1, protocol: 2, zone: 3 } as const;
const CTA_PROTO = { number: 1, sourcePort: 2, port: 3, icmpId: 4, icmpv6Id: 7 } as const;
const IPS_EXPECTED = 1;
const IPS_SEEN_REPLY = 2;
const NFGENMSG_BYTES = 4;

/** Whether the kernel has the module nf_conntrack_netlink. */
export const hasConntrackNetlink = (): boolean =>
  requestNetlink(NETLINK_NETFILTER, IPCTNL_MSG_CT_GET_STATS, NLM_F_REQUEST, Buffer.alloc(NFGENMSG_BYTES)) !== undefined;

export function kernelConntrack(within: Within): DeleteFlows {
  return async (isOutdated) => {
    const [listing, deleting] = within(() => [openNetlink(NETLINK_NETFILTER), openNetlink(NETLINK_NETFILTER)]);
    try {
      if (listing === undefined || deleting === undefined) throw new Error("the kernel has no netlink for netfilter");
      sendRequest(listing, IPCTNL_MSG_CT_GET, NLM_F_REQUEST | NLM_F_DUMP, Buffer.alloc(NFGENMSG_BYTES));
      let deleted = 0;
      for (const messages of datagramsOn(listing)) {
        if (messages === undefined)
          throw new Error("the kernel does not list its connections: load nf_conntrack_netlink");
        const outdated = messages.filter(({ body }) => [flowFrom(body)].some((entry) => entry && isOutdated(entry)));
        // Send the whole entry back: its tuple, zone and id identify it.
        for (const { body } of outdated) sendRequest(deleting, IPCTNL_MSG_CT_DELETE, NLM_F_REQUEST, body);
        deleted += outdated.length;
        await nextTurn();
      }
      return deleted;
    } finally {
      for (const fd of [listing, deleting]) if (fd !== undefined) closeNetlink(fd);
    }
  };
}

function flowFrom(body: Buffer): TrackedFlow | undefined {
  const values = valuesIn(body.subarray(NFGENMSG_BYTES));
  const originalParts = valuesIn(values.get(CTA.original));
  const original = tupleFrom(originalParts);
  const reply = tupleFrom(valuesIn(values.get(CTA.reply)));
  if (original === undefined || reply === undefined) return undefined;
  const status = values.get(CTA.status)?.readUInt32BE() ?? 0;
  const labels = values.get(CTA.labels);
  return {
    original,
    reply,
    mark: values.get(CTA.mark)?.readUInt32BE() ?? 0,
    zone: (values.get(CTA.zone) ?? originalParts.get(CTA_TUPLE.zone))?.readUInt16BE() ?? 0,
    hasSeenReply: (status & IPS_SEEN_REPLY) !== 0,
    isExpected: (status & IPS_EXPECTED) !== 0,
    hasLabel: (bit) => (((labels?.[bit >> 3] ?? 0) >> (bit & 7)) & 1) === 1,
  };
}

function tupleFrom(parts: ReadonlyMap<number, Buffer>): Tuple | undefined {
  const [source, destination] = [...valuesIn(parts.get(CTA_TUPLE.ip)).values()].map(addressFromBytes);
  const fields = valuesIn(parts.get(CTA_TUPLE.protocol));
  const protocol = fields.get(CTA_PROTO.number)?.readUInt8();
  if (source === undefined || destination === undefined || protocol === undefined) return undefined;
  const sourcePort = fields.get(CTA_PROTO.sourcePort)?.readUInt16BE();
  const port = fields.get(CTA_PROTO.port)?.readUInt16BE();
  const echoId = (fields.get(CTA_PROTO.icmpId) ?? fields.get(CTA_PROTO.icmpv6Id))?.readUInt16BE();
  return { source, destination, protocol, sourcePort, port, echoId };
}

const valuesIn = (bytes: Buffer = Buffer.alloc(0)): ReadonlyMap<number, Buffer> =>
  new Map(attributesFrom(bytes).map(({ type, value }) => [type, value]));
