/** Answers `trace`. The data plane tries the connection, and the records explain why nothing takes it. */

import type { Hop, Trace, TraceRequest } from "@arctic/client/schema";
import { type PeerId, parseAddress } from "@arctic/core";
import { PROTOCOLS } from "@arctic/core/access";
import { networkEntries } from "../../network/plan-from-access.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { isDown } from "../../peer/state-report.ts";
import { Problem } from "../http/problem.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { planFaultOf } from "../resources/peer-state.ts";
import { askDataplane, hasScope } from "../resources/report.ts";
import { checkTraffic } from "./check.ts";

const TRACING = ["access.read", "services.read", "services.write"] as const;

export const traceHandlers: Pick<Handlers, "trace"> = {
  trace: async (call) => {
    if (!TRACING.some((scope) => hasScope(call, scope)))
      throw new Problem("FORBIDDEN", `a trace needs one of the scopes ${TRACING.join(", ")}`);
    const peer = call.peer();
    const { dataplane: sync, identity } = peer;
    const stopped = planFaultOf(peer, identity.peerId);
    if (stopped !== undefined) {
      const isExit = sync.planned.some(
        ({ service_id, role }) => service_id === call.body.service_id && role === "exit",
      );
      return reply({ source: call.body.source, hops: [failing(isExit ? "exit" : "entry", stopped)] });
    }
    const trace = await askDataplane(call, (dataplane) => dataplane.trace(call.body));
    const taking = networkEntries(sync.planned).find(({ service_id }) => service_id === trace.service_id);
    const exit = taking && { id: taking.peer_id, name: peer.nameOf(taking.peer_id as PeerId) };
    return reply(withAdvice(peer, call.body, withExitFault(peer, { ...trace, exit } as Trace)));
  },
};

const failing = (name: Hop["name"], text: string): Hop => ({ name, status: "failing", text });

/** An exit that does not follow its plan explains whatever happens behind the entry. */
function withExitFault(peer: LocalPeer, trace: Trace): Trace {
  const way = peer.dataplane.planned.find(
    ({ service_id, role }) => service_id === trace.service_id && role === "entry",
  );
  const view = way && peer.node.peers.get(way.peer_id as PeerId);
  const stopped = view && !isDown(view) ? planFaultOf(peer, view.peerId) : undefined;
  if (stopped === undefined) return trace;
  const here = trace.hops.filter(({ name }) => name === "service" || name === "entry");
  return here.some(({ status }) => status === "failing")
    ? trace
    : { ...trace, hops: [...here, failing("exit", stopped)] };
}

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
