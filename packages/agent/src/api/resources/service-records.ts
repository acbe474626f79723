import type { Service } from "@arctic/client/schema";
import {
  bodyOf,
  etagOf,
  isDown,
  liveServices,
  Refusal,
  type ServiceEnd,
  type ServiceRecord,
  type StateReport,
  stateIn,
  stateOfEnds,
} from "@arctic/controlplane/agent";
import { canonicalJson, type LiveRecord, type PeerId, type ServiceId } from "@arctic/core";
import { faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { presenceOf } from "../../peer/presence.ts";
import { stateReportOfPeer } from "../../peer/state-report.ts";

/**
 * Finds a service by id. If several owners use the id, this peer's own service wins, or else the smaller owner id, as
 * in the network plan.
 */
export function serviceRecord(peer: LocalPeer, id: ServiceId, among = liveServices(peer)): ServiceRecord {
  const records = among.filter((record) => record.id === id);
  const record = records.find(({ owner }) => owner === peer.identity.peerId) ?? records[0];
  if (record === undefined) throw new Refusal("NOT_FOUND", `no service ${id} is known here`);
  return record;
}

export function serviceEtag(record: LiveRecord): string {
  return etagOf(canonicalJson(record.body));
}

type StateFields = Pick<Service, "local_role" | "state" | "local_state" | "reason" | "probed_at" | "traffic">;

/**
 * Returns a function that computes a service's overall state, which is the same on every peer. The function reads each
 * peer's report only once.
 */
export function serviceStates(peer: LocalPeer): (record: ServiceRecord) => StateFields {
  const self = peer.identity.peerId;
  const hosts = new Map<PeerId, Host>();
  const hostOf = (id: PeerId): Host => {
    const host = hosts.get(id) ?? readHost(peer, id);
    hosts.set(id, host);
    return host;
  };
  const { unknown } = presenceOf(peer);
  return (record) => {
    const { state: local_state, reason: localReason, ...local } = liveState(peer, record);
    const endAt = (id: PeerId): ServiceEnd => {
      const { name, isDown, report } = hostOf(id);
      const state = id === self ? { state: local_state, reason: localReason } : report && stateIn(report, record.id);
      return { id, name, isDown, state, withoutAgent: report?.without_agent ?? [] };
    };
    const ends = [record.owner, bodyOf(record).target_peer_id as PeerId] as const;
    const hasUnknownEnd = ends.some((id) => unknown.has(id));
    const whole = hasUnknownEnd ? UNKNOWN_END : stateOfEnds(endAt(ends[0]), endAt(ends[1]));
    if (local.local_role === "none") return { ...local, ...whole };
    // A fault at this end is certain, even if the other end's state is unknown.
    const isCertain = hasUnknownEnd && local_state === "inactive";
    return { ...local, ...(isCertain ? { state: local_state, reason: localReason } : whole), local_state };
  };
}

const UNKNOWN_END = {
  state: "unknown",
  reason: "the answering peer cannot reach the service's source or target peer",
} as const;

type Host = Pick<ServiceEnd, "name" | "isDown"> & { readonly report: StateReport | undefined };

function readHost(peer: LocalPeer, id: PeerId): Host {
  const view = peer.node.peers.get(id);
  // Under a read-only license, peers cannot update their reports.
  const isCurrent = peer.licenseState !== "read_only";
  return {
    name: peer.nameOf(id) || id,
    isDown: view !== undefined && isDown(view),
    report: isCurrent ? stateReportOfPeer(peer, id) : undefined,
  };
}

/** The state of the service's end on this peer. */
export function liveState(
  peer: LocalPeer,
  record: LiveRecord,
): Pick<Service, "local_role" | "state" | "reason" | "probed_at" | "traffic"> {
  const self = peer.identity.peerId;
  const target = bodyOf(record).target_peer_id;
  const role = record.owner === self ? "entry" : target === self ? "exit" : "none";
  if (role === "none") {
    return {
      local_role: role,
      state: "unknown",
      reason: `this peer is neither the source nor the target of the service: ask ${record.owner} or ${target}`,
    };
  }
  const dataplane = peer.dataplane.status;
  if (dataplane.type === "absent") {
    return {
      local_role: role,
      state: "inactive",
      reason: `arctic-dataplane is unreachable on this host: ${faultText(dataplane.fault)}`,
    };
  }
  const seen = peer.dataplane.observationOf(record.id);
  if (seen === undefined) {
    const why = dataplane.refusal === undefined ? "has not set it up yet" : `refused the plan: ${dataplane.refusal}`;
    return { local_role: role, state: "inactive", reason: `the data plane ${why}` };
  }
  return {
    local_role: role,
    state: seen.state,
    ...(seen.reason === undefined ? {} : { reason: seen.reason }),
    ...(seen.probed_at === undefined ? {} : { probed_at: seen.probed_at }),
    traffic: { pegasus: seen.pegasus, tempest: seen.tempest },
  };
}
