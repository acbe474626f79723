import {
  AccountedEntry,
  type PackedAddress,
  packAddress,
  unpackAddress,
} from "../../base/linux/netlink/conntrack-accounting.ts";
import { isMappedForDevice } from "../../plan/contract/decide.ts";
import { atOtherSites, atThisSite, type RouteTable } from "../../plan/contract/route-table.ts";
import { LABEL } from "../../plan/desired/mark.ts";
import type { FlowSide } from "./contract.ts";

/**
 * Decides which conntrack entries of the host's namespace are users' flows, and which role this gateway has in each.
 * Pure.
 */

export interface UserFlow {
  /** Identifies the flow for as long as it exists, even across a restart of the data plane. */
  readonly key: number;
  readonly side: FlowSide;
  /** The server's address after all translations of this gateway that the entry or the plan shows. */
  readonly server: PackedAddress;
  /** Its source is the client, even if conntrack has the connection backwards. */
  readonly entry: AccountedEntry;
}

const bitOf = (label: number): number => 1 << (label - 120);
const CAPTURED = bitOf(LABEL.captured);
const FROM_VETH = bitOf(LABEL.fromVeth);
const DEVICE = bitOf(LABEL.device);
const TRACED = bitOf(LABEL.traced);

/** A 32-bit id and this many further values fit into a safe integer. */
const KEYS_PER_ID = 2 ** 21;
const NFS_PORT = 2049;

/** Whether the labels are those of a user's flow. The cluster's own traffic and the host's other traffic have none of them. */
export const hasUserLabels = (highLabels: number): boolean =>
  (highLabels & (CAPTURED | FROM_VETH | DEVICE)) !== 0 && (highLabels & TRACED) === 0;

/**
 * Returns undefined for an entry that must not count. A device's flow to a mapped address of its own site has two
 * entries, one into the veth and one out of it. Only the first entry counts.
 */
export function userFlowOf(tracked: AccountedEntry, table: RouteTable | undefined): UserFlow | undefined {
  if (!hasUserLabels(tracked.highLabels)) return undefined;
  const key = tracked.id * KEYS_PER_ID + ((tracked.startNonce ^ tracked.sourcePort) % KEYS_PER_ID);
  const entry = tracked.isPickedUp ? fromClient(tracked, table) : tracked;
  const side = sideOf(entry.highLabels);
  const flow = { key, side, server: entry.destination, entry };
  if (table === undefined || table.mappedForDevices.length === 0 || side === "both") return flow;
  const source = unpackAddress(entry.source);
  const dialled = unpackAddress(entry.dialled);
  const destination = side === "entry" ? dialled : atOtherSites(table, dialled);
  if (!isMappedForDevice(table, { source, destination, protocol: entry.protocol })) return flow;
  return side === "entry" ? { ...flow, side: "both", server: packAddress(atThisSite(table, dialled)) } : undefined;
}

function sideOf(highLabels: number): FlowSide {
  if ((highLabels & CAPTURED) !== 0) return (highLabels & FROM_VETH) !== 0 ? "transit" : "entry";
  return (highLabels & FROM_VETH) !== 0 ? "exit" : "both";
}

/**
 * Orients a connection that conntrack has picked up in mid-stream. If the rules allow only one direction, they decide.
 * Otherwise the server is the end with the lower port, except that NFS clients use ports below 1024.
 */
function fromClient(entry: AccountedEntry, table: RouteTable | undefined): AccountedEntry {
  const opposite = reversed(entry);
  const isForwardAllowed = table !== undefined && isAllowed(entry, table);
  const isOppositeAllowed = table !== undefined && isAllowed(opposite, table);
  if (isForwardAllowed !== isOppositeAllowed) return isForwardAllowed ? entry : opposite;
  const rank = ({ port }: AccountedEntry): number => (port === NFS_PORT ? 0 : port);
  return rank(entry) <= rank(opposite) ? entry : opposite;
}

function isAllowed({ source, dialled, protocol, port }: AccountedEntry, table: RouteTable): boolean {
  const mapped = (address: PackedAddress) => atOtherSites(table, unpackAddress(address));
  return table.rulesFor({ source: mapped(source), destination: mapped(dialled), protocol, port }).length > 0;
}

/** Returns the entry that conntrack would have if the other end had sent first. */
function reversed(entry: AccountedEntry): AccountedEntry {
  const { highLabels } = entry;
  const direction = (highLabels & CAPTURED ? FROM_VETH : 0) | (highLabels & FROM_VETH ? CAPTURED : 0);
  return Object.assign(new AccountedEntry(), entry, {
    source: entry.destination,
    sourcePort: entry.port,
    dialled: entry.translatedSource,
    destination: entry.source,
    port: entry.sourcePort,
    translatedSource: entry.dialled,
    translatedSourcePort: entry.port,
    highLabels: (highLabels & ~(CAPTURED | FROM_VETH)) | direction,
    hasSeenReply: true,
    bytesSent: entry.bytesReceived,
    bytesReceived: entry.bytesSent,
  });
}
