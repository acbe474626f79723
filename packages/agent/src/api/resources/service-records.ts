import { canonicalJson, type LiveRecord, type PeerId, type ServiceBody, type ServiceId } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { etagOf } from "../http/conditions.ts";
import { Problem } from "../http/problem.ts";
import type { Service } from "../schema/service.ts";

/** A service's record. Its owner is the source peer. */
export type ServiceRecord = LiveRecord & { readonly owner: PeerId };

/** The services of members. Records of strangers do not count. */
export function liveServices(peer: LocalPeer): ServiceRecord[] {
  return peer.node.registry
    .live("service")
    .filter(
      (record): record is ServiceRecord =>
        record.owner === peer.identity.peerId || peer.node.peers.isMember(record.owner),
    );
}

/** If several owners use one id, this peer's own service wins, or else the smaller owner, as in the network plan. */
export function serviceRecord(peer: LocalPeer, id: ServiceId): ServiceRecord {
  const records = liveServices(peer).filter((record) => record.id === id);
  const record = records.find(({ owner }) => owner === peer.identity.peerId) ?? records[0];
  if (record === undefined) throw new Problem("NOT_FOUND", `no service ${id} is known here`);
  return record;
}

/** The registry has validated the body already. */
export function bodyOf(record: LiveRecord): ServiceBody {
  return record.body as unknown as ServiceBody;
}

export function serviceEtag(record: LiveRecord): string {
  return etagOf(canonicalJson(record.body));
}

/** The state of the service's end on this peer. Each peer knows only its own end. */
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
      reason: `the service has no end on this peer: ask ${record.owner} or ${target}`,
    };
  }
  const dataplane = peer.dataplane.status;
  if (dataplane.type === "absent") {
    return {
      local_role: role,
      state: "inactive",
      reason: `arctic-dataplane is not reached on this host: ${dataplane.reason}`,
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
