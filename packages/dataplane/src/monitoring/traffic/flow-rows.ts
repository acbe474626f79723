import { hasPorts, ICMPV6, PROTOCOLS } from "@arctic/core/match";
import { formatAddress, networkOf, parseAddress, single } from "../../base/addresses/cidr.ts";
import { type PackedAddress, packAddress, unpackAddress } from "../../base/linux/netlink/conntrack-accounting.ts";
import { FLOW_SIDES, type FlowQuery, type FlowRecord } from "./contract.ts";
import type { StoredFlow } from "./flow-tracker.ts";

/** The rows of the flow log's file: their columns, their conversions, and the SQL condition for a query. Pure. */

/** An absent port, end or dialled address is NULL. A side is its index in `FLOW_SIDES`. */
export interface FlowRow {
  readonly id: number;
  readonly side: number;
  readonly protocol: number;
  readonly source: PackedAddress;
  readonly source_port: number | null;
  readonly destination: PackedAddress;
  readonly port: number | null;
  readonly dialled: PackedAddress | null;
  readonly started_at: number;
  readonly ended_at: number | null;
  readonly bytes_sent: number;
  readonly bytes_received: number;
  readonly is_answered: number;
}

/** The columns after `id`, in the order of `valuesOf`. */
export const FLOW_COLUMNS = [
  "side",
  "protocol",
  "source",
  "source_port",
  "destination",
  "port",
  "dialled",
  "started_at",
  "ended_at",
  "bytes_sent",
  "bytes_received",
  "is_answered",
] as const satisfies readonly (keyof FlowRow)[];

export function valuesOf(flow: StoredFlow): (PackedAddress | null)[] {
  const withPorts = hasPorts(flow.protocol);
  return [
    FLOW_SIDES.indexOf(flow.side),
    flow.protocol,
    flow.source,
    withPorts ? flow.sourcePort : null,
    flow.destination,
    withPorts ? flow.port : null,
    flow.dialled === flow.destination ? null : flow.dialled,
    flow.startedAt,
    flow.endedAt ?? null,
    flow.bytesSent,
    flow.bytesReceived,
    Number(flow.isAnswered),
  ];
}

/** Reads a row of the open flows, whose id is the flow's key. */
export const storedFlowOf = (row: FlowRow): StoredFlow => ({
  key: row.id,
  side: FLOW_SIDES[row.side] ?? "entry",
  protocol: row.protocol,
  source: row.source,
  sourcePort: row.source_port ?? 0,
  destination: row.destination,
  port: row.port ?? 0,
  dialled: row.dialled ?? row.destination,
  startedAt: row.started_at,
  endedAt: undefined,
  bytesSent: row.bytes_sent,
  bytesReceived: row.bytes_received,
  isAnswered: row.is_answered === 1,
});

export function recordOf(row: FlowRow): FlowRecord {
  return {
    side: FLOW_SIDES[row.side] ?? "entry",
    protocol: row.protocol,
    source: textOf(row.source),
    source_port: row.source_port ?? undefined,
    destination: textOf(row.destination),
    port: row.port ?? undefined,
    dialled: row.dialled === null ? undefined : textOf(row.dialled),
    started_at: row.started_at,
    ended_at: row.ended_at ?? undefined,
    bytes_sent: row.bytes_sent,
    bytes_received: row.bytes_received,
    is_answered: row.is_answered === 1,
  };
}

const textOf = (address: PackedAddress): string => formatAddress(unpackAddress(address));

export interface Condition {
  readonly sql: string;
  readonly values: readonly PackedAddress[];
}

/**
 * @param openUntil the time until which the open flows are known to have been open.
 * @throws Error if the query has an invalid address.
 */
export function conditionOf(query: FlowQuery, openUntil: number): Condition {
  const { sources, destinations, traffic, sides, since = 0, until = Number.MAX_SAFE_INTEGER } = query;
  const alternatives = [
    sources?.map((network) => inNetwork("source", network)),
    destinations?.flatMap((network) => [inNetwork("destination", network), inNetwork("dialled", network)]),
    traffic?.map(isTraffic),
    sides?.map((side) => ({ sql: "side = ?", values: [FLOW_SIDES.indexOf(side)] })),
  ];
  return joined("AND", [
    { sql: "started_at <= ? AND coalesce(ended_at, ?) >= ?", values: [until, openUntil, since] },
    ...alternatives.flatMap((list) => (list === undefined ? [] : [joined("OR", list)])),
  ]);
}

function inNetwork(column: keyof FlowRow, text: string): Condition {
  const address = parseAddress(text);
  const cidr = address === undefined ? networkOf(text) : single(address);
  if (cidr === undefined) throw new Error(`${text} is neither an address nor a CIDR: give one such as 10.1.0.0/16`);
  const { family, network, prefix } = cidr;
  const last = network | ((1n << BigInt((family === 4 ? 32 : 128) - prefix)) - 1n);
  return { sql: `${column} BETWEEN ? AND ?`, values: [network, last].map((value) => packAddress({ family, value })) };
}

/** As in an access rule, ICMP includes ICMPv6, and the range of all ports includes protocols without ports. */
function isTraffic({ protocol, ports }: NonNullable<FlowQuery["traffic"]>[number]): Condition {
  const parts: Condition[] = [{ sql: "TRUE", values: [] }];
  if (protocol !== undefined)
    parts.push({ sql: "protocol IN (?, ?)", values: [protocol, protocol === PROTOCOLS.icmp ? ICMPV6 : protocol] });
  if (ports !== undefined) parts.push({ sql: "coalesce(port, 0) BETWEEN ? AND ?", values: [ports.first, ports.last] });
  return joined("AND", parts);
}

const joined = (operator: "AND" | "OR", parts: readonly Condition[]): Condition => ({
  sql: `(${parts.map(({ sql }) => sql).join(` ${operator} `)})`,
  values: parts.flatMap(({ values }) => values),
});
