/** Merges the flow logs of several gateways into the list of `arctic flows` and of the dashboard. */
import type { FlowList, FlowLog, LoggedFlow } from "../../schema/monitoring/flows.ts";
import { type GatewayReply, type GatewayStatus, gatewayStatuses } from "./gateway-poll.ts";
import { isEntry } from "./merge-top.ts";

/** A flow as logged by the gateway nearest to its client. */
export interface MergedFlow extends Omit<LoggedFlow, "side"> {
  /** The names of the gateways that have logged the flow, from the client's side to the server's. */
  readonly gateways: readonly string[];
}

export interface FlowsView {
  /** Sorted by start time, newest first. */
  readonly flows: readonly MergedFlow[];
  /** Whether the limit ended the search. */
  readonly has_more: boolean;
  readonly gateways: readonly (GatewayStatus & { readonly log?: FlowLog })[];
}

/** The maximum clock skew between answering gateways. With a larger skew, they would not accept the same token. */
const CLOCK_TOLERANCE_MS = 120_000;

const PATH_ORDER = ["entry", "both", "transit", "exit"];

/** Lists each flow once, whether one gateway has logged it or several. */
export function mergeFlows(replies: readonly GatewayReply<FlowList>[], limit: number): FlowsView {
  const answers = replies.filter((reply) => reply.state === "answered");
  const records = answers
    .flatMap(({ peer, value }) => value.flows.map((flow) => recordOf(flow, peer)))
    .sort((a, b) => PATH_ORDER.indexOf(a.flow.side) - PATH_ORDER.indexOf(b.flow.side) || a.start - b.start);
  const byEnds = Map.groupBy(records, ({ flow }) => `${flow.client.address} ${flow.port}`);
  const flows = [...byEnds.values()]
    .flatMap((group) => {
      const paths = closestFirst(group).map((record): Path => [record]);
      // The exit's proxy uses another source port if the client's port is taken there, so TCP gets a second pass.
      return joinPaths(joinPaths(paths, hasSameClientPort), isTcp);
    })
    .sort((a, b) => b[0].start - a[0].start);
  return {
    flows: flows.slice(0, limit).map(mergedFlowOf),
    has_more: flows.length > limit || answers.some(({ value }) => value.has_more),
    gateways: gatewayStatuses(replies, ({ log }) => ({ log })),
  };
}

interface FlowRecord {
  readonly flow: LoggedFlow;
  readonly gateway: { readonly id: string; readonly name: string };
  readonly start: number;
  readonly end: number;
}

/** The records of one flow, in the order of its gateways. */
type Path = [FlowRecord, ...FlowRecord[]];

function recordOf(flow: LoggedFlow, gateway: FlowRecord["gateway"]): FlowRecord {
  const end = flow.ended_at === undefined ? Infinity : Date.parse(flow.ended_at);
  return { flow, gateway, start: Date.parse(flow.started_at), end };
}

/**
 * Orders each side's records by their distance from a record of an earlier side. A limit cuts each log at another time,
 * and a record whose other half is missing must not take the half of its neighbour.
 */
function closestFirst(group: readonly FlowRecord[]): FlowRecord[] {
  const ranked = group.map((record) => {
    const side = PATH_ORDER.indexOf(record.flow.side);
    const earlier = group.filter(({ flow }) => PATH_ORDER.indexOf(flow.side) < side);
    const distance = earlier.reduce(
      (least, { start }) => Math.min(least, Math.abs(start - record.start)),
      CLOCK_TOLERANCE_MS,
    );
    return { record, side, distance };
  });
  return ranked.sort((a, b) => a.side - b.side || a.distance - b.distance).map(({ record }) => record);
}

const hasSameClientPort = (one: LoggedFlow, other: LoggedFlow): boolean => one.client_port === other.client_port;
const isTcp = ({ port }: LoggedFlow): boolean => port.startsWith("tcp/");

/** Appends each path that lacks an entry record to a matching earlier path. The nearest start time wins. */
function joinPaths(paths: readonly Path[], fits: (one: LoggedFlow, other: LoggedFlow) => boolean): Path[] {
  const joined: Path[] = [];
  for (const path of paths) {
    const [head] = path;
    const distanceTo = ([{ start }]: Path): number => Math.abs(start - head.start);
    const candidates = isEntry(head.flow.side)
      ? []
      : joined.filter((earlier) => fits(earlier[0].flow, head.flow) && canContinue(earlier, path));
    const [nearest] = candidates.sort((a, b) => distanceTo(a) - distanceTo(b));
    if (nearest === undefined) joined.push([...path]);
    else nearest.push(...path);
  }
  return joined;
}

function canContinue(earlier: Path, later: Path): boolean {
  const [first] = earlier;
  const [next] = later;
  return (
    earlier.every(({ flow }) => flow.side === "entry" || flow.side === "transit") &&
    earlier.every(({ gateway }) => later.every((record) => record.gateway.id !== gateway.id)) &&
    [next.flow.server.address, next.flow.dialled].includes(first.flow.server.address) &&
    first.start <= next.end + CLOCK_TOLERANCE_MS &&
    next.start <= first.end + CLOCK_TOLERANCE_MS
  );
}

function mergedFlowOf(path: Path): MergedFlow {
  const { side: _side, ...flow } = path[0].flow;
  const named = (end: "client" | "server") =>
    path.find(({ flow: one }) => one[end].name !== undefined && one[end].address === flow[end].address)?.flow[end] ??
    flow[end];
  return {
    ...flow,
    client: named("client"),
    server: named("server"),
    gateways: path.map(({ gateway }) => gateway.name),
  };
}
