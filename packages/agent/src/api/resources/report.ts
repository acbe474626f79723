import type { Report } from "@arctic/client/schema";
import { bodyOf, isDown, liveServices, networkEntries, Refusal } from "@arctic/controlplane/agent";
import { includesScope, type PeerView, ROLES, rfc3339FromMs, type Scope, type ServiceId } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import type { DataplaneClient } from "@arctic/dataplane";
import { AGENT_VERSION } from "../../base/host/version.ts";
import { interfaceNetworks } from "../../gateway/network/own-addresses.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { ownFaults } from "../problems/own-faults.ts";
import { type Call, type Handlers, reply } from "./context.ts";
import { checksOf } from "./health.ts";
import { stateOfPeer } from "./peer-state.ts";
import { liveState } from "./service-records.ts";

export const reportHandlers: Pick<Handlers, "getReport"> = {
  getReport: async (call) => {
    const { detail = "state" } = call.query;
    if (detail === "texts" && !ROLES.viewer.every((scope) => hasScope(call, scope)))
      throw new Refusal("FORBIDDEN", `query.detail: rules and logs need the scopes ${ROLES.viewer.join(", ")}`);
    const state = stateReport(call);
    return reply(detail === "state" ? state : { ...state, ...(await hostReport(call, detail === "texts")) });
  },
};

function stateReport(call: Call<"getReport">): Report {
  const { context } = call;
  const peer = call.peer();
  return {
    peer_id: peer.identity.peerId,
    name: peer.ownBody()?.name ?? "",
    agent_version: AGENT_VERSION,
    at: rfc3339FromMs(context.clock.now()),
    checks: checksOf(peer, context),
    networks: interfaceNetworks(),
    ...(peer.dataplane.uplinks === undefined ? {} : { uplinks: [...peer.dataplane.uplinks] }),
    links: linksOf(peer),
    problems: ownFaults(peer),
    faults: includesScope(call.caller?.scopes ?? [], "services.read") ? faultsOf(peer) : [],
  };
}

/**
 * Adds the data plane's faults and, if requested, the texts. A host without a data plane has none, and its
 * checks say why.
 */
async function hostReport(call: Call<"getReport">, withTexts: boolean): Promise<Partial<Report>> {
  const logs = withTexts ? call.context.logTexts() : [];
  try {
    const { findings, texts } = await askDataplane(call, (dataplane) => dataplane.inspect(withTexts));
    return { findings, ...(withTexts ? { texts: [...logs, ...texts] } : {}) };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return withTexts ? { texts: [...logs, { name: "data plane", text: error.message }] } : {};
  }
}

export async function askDataplane<T>(
  { context }: Pick<Call<"getReport">, "context">,
  ask: (dataplane: DataplaneClient) => Promise<T>,
): Promise<T> {
  let dataplane: DataplaneClient | undefined;
  try {
    dataplane = await context.openDataplane();
    return await ask(dataplane);
  } catch (error) {
    // The caller may have asked through another host.
    const host = context.peer()?.ownBody()?.name ?? "this host";
    throw new Refusal("CONFLICT", `the data plane of ${host} did not answer: ${messageOf(error)}`);
  } finally {
    dataplane?.close();
  }
}

/** The path to each other member, with the traffic of all services on it. */
export function linksOf(peer: LocalPeer): Report["links"] {
  return peer.otherMembers().map((view) => ({
    peer_id: view.peerId,
    state: stateOfPeer(view),
    ...pathTo(peer, view),
    ...peer.dataplane.trafficTo(view.peerId),
    condition: conditionOf(peer, view),
  }));
}

/** Rates a path. Received traffic proves that it works, even if the agents have no link or one agent is down. */
function conditionOf({ dataplane }: LocalPeer, view: PeerView): Report["links"][number]["condition"] {
  const { rate_sent_bps, rate_received_bps } = dataplane.trafficTo(view.peerId);
  const isUnreached = view.reachability === "unreachable" && dataplane.pathTo(view.peerId).path === undefined;
  // Two branches behind NAT have no path until a rule or a service needs one.
  if (isUnreached && !isDown(view) && !dataplane.planned.some(({ peer_id }) => peer_id === view.peerId))
    return undefined;
  if (rate_received_bps === 0 && (isDown(view) || isUnreached)) return "broken";
  if (dataplane.lossTo(view.peerId)?.overPercent !== undefined) return "lossy";
  return rate_sent_bps + rate_received_bps > 0 ? "busy" : "idle";
}

/** Returns a path's measurements. The kernel's RTT for the data plane's links is preferred to the gossip RTT. */
function pathTo(
  peer: LocalPeer,
  { peerId, rttMs }: PeerView,
): Pick<Report["links"][number], "rtt_ms" | "loss" | "repair_bps" | "relay_id"> {
  const path = peer.dataplane.linkTo(peerId)?.path;
  const { relay_id } = peer.dataplane.pathTo(peerId);
  // The agents may have a direct link while the traffic takes a relay.
  const rtt = path?.rtt_ms ?? (relay_id === undefined ? rttMs : undefined);
  const repair = peer.dataplane.repairTo(peerId);
  const loss = peer.dataplane.lossTo(peerId)?.share;
  return {
    ...(rtt === undefined ? {} : { rtt_ms: rtt }),
    ...(relay_id === undefined ? {} : { relay_id }),
    ...(loss === undefined ? {} : { loss }),
    ...(repair?.is_repairing === true ? { repair_bps: repair.copy_bps } : {}),
  };
}

function faultsOf(peer: LocalPeer): Report["faults"] {
  const ofNetworks = networkEntries(peer.dataplane.planned).flatMap(({ service_id, name }) => {
    const { state = "active", reason } = peer.dataplane.observationOf(service_id) ?? {};
    if (state === "active") return [];
    return [{ service_id: service_id as ServiceId, name, state, ...(reason === undefined ? {} : { reason }) }];
  });
  const ofServices = liveServices(peer).flatMap((record) => {
    const { local_role, state, reason } = liveState(peer, record);
    if (local_role === "none" || state === "active") return [];
    const service_id = record.id as ServiceId;
    return [{ service_id, name: bodyOf(record).name, state, ...(reason === undefined ? {} : { reason }) }];
  });
  return [...ofServices, ...ofNetworks];
}

export function hasScope({ caller }: Pick<Call<"getReport">, "caller">, scope: Scope): boolean {
  return includesScope(caller?.scopes ?? [], scope);
}
