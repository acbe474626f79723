/** Answers `trace`. The data plane tries the connection, and the records explain why nothing takes it. */
import { type PeerId, parseAddress } from "@arctic/core";
import { PROTOCOLS } from "@arctic/core/access";
import { networkEntries } from "../../network/plan-from-access.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem } from "../http/problem.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { askDataplane, hasScope } from "../resources/report.ts";
import type { Trace, TraceRequest } from "../schema/report.ts";
import { checkTraffic } from "./check.ts";

const TRACING = ["access.read", "services.read", "services.write"] as const;

export const traceHandlers: Pick<Handlers, "trace"> = {
  trace: async (call) => {
    if (!TRACING.some((scope) => hasScope(call, scope)))
      throw new Problem("FORBIDDEN", `a trace needs one of the scopes ${TRACING.join(", ")}`);
    const { dataplane: sync } = call.peer();
    const trace = await askDataplane(call, (dataplane) => dataplane.trace(call.body));
    const taking = networkEntries(sync.planned).find(({ service_id }) => service_id === trace.service_id);
    const exit = taking && { id: taking.peer_id, name: call.peer().nameOf(taking.peer_id as PeerId) };
    return reply(withAdvice(call.peer(), call.body, { ...trace, exit } as Trace));
  },
};

/** A host knows only its own networks, so it cannot tell that the client is in none. */
function withAdvice(peer: LocalPeer, { protocol, port, ...request }: TraceRequest, trace: Trace): Trace {
  const [first] = trace.hops;
  const [source, destination] = [trace.source ?? "", request.destination].map(parseAddress);
  const isUntaken = first?.status === "failing" && trace.service_id === undefined && request.service_id === undefined;
  if (!isUntaken || source === undefined || destination?.family !== source.family) return trace;
  const { from, to, is_allowed, reason } = checkTraffic(peer, {
    source,
    destination,
    protocol: PROTOCOLS[protocol],
    port,
  });
  return from === undefined && to !== undefined && !is_allowed
    ? { ...trace, hops: [{ ...first, text: reason }] }
    : trace;
}
