/** The record in which a host tells all peers what its data plane knows about its site. */
import { isTombstone, type KindDefinition, type PeerId } from "@arctic/core";
import { hasFeature } from "@arctic/core/access";
import { type GatewayReport, gatewayReportSchema, type ProbedMachines } from "@arctic/dataplane";
import type { RecordOwner } from "./own-record.ts";
import { isDown, MAX_REPORT_BYTES, STATE_REPORT, stateReportKind } from "./state-report.ts";

export const GATEWAY_REPORT = "app.gateway";

/** `is_partial`: some lists were cut to fit into the record. */
export type GatewayRecord = GatewayReport & { readonly is_partial?: true };

/** Every body is accepted, as on peers that do not know the kind. One that is no report counts as none. */
export const gatewayReportKind: KindDefinition = {
  ...stateReportKind,
  name: GATEWAY_REPORT,
  checkBody: () => undefined,
};

/** Reports are no settings: they appear neither in the history nor among the events of records. */
export const isReport = (kind: string): boolean => kind === STATE_REPORT || kind === GATEWAY_REPORT;

type Reader = Pick<RecordOwner, "identity" | "node" | "policy" | "bodyOf">;

const isValidByBody = new WeakMap<object, boolean>();

/** A peer's gossiped report. A peer that was downgraded leaves an outdated one behind, which does not count. */
export function gatewayReportOf(peer: Reader, id: PeerId): GatewayRecord | undefined {
  const record = peer.node.registry.get(GATEWAY_REPORT, id, id);
  if (record === undefined || isTombstone(record) || !hasFeature(peer.bodyOf(id), "gateway")) return undefined;
  if (!isValidByBody.has(record.body))
    isValidByBody.set(record.body, gatewayReportSchema.safeParse(record.body).success);
  return isValidByBody.get(record.body) ? (record.body as unknown as GatewayRecord) : undefined;
}

/** The probes of the other gateways of this peer's networks, without those that are down. */
export function probesOfTwins(peer: Reader): ProbedMachines[] {
  const shared = peer.policy.access.networks.filter(
    (one) => !one.isInternet && one.peer_ids.includes(peer.identity.peerId),
  );
  const twins = [...new Set(shared.flatMap(({ peer_ids }) => peer_ids))].flatMap((id) => peer.node.peers.get(id) ?? []);
  return twins.flatMap((twin) => (isDown(twin) ? [] : (gatewayReportOf(peer, twin.peerId)?.probed ?? [])));
}

/** Halves the longest list until the report fits into a record. */
export function fittedReport(report: GatewayReport): GatewayRecord {
  const sizeOf = (value: object) => Buffer.byteLength(JSON.stringify(value));
  if (sizeOf(report) <= MAX_REPORT_BYTES) return report;
  const cut = structuredClone({ ...report, is_partial: true as const });
  const lists = [
    cut.links,
    cut.lans,
    cut.port_forwards,
    cut.faults,
    ...Object.values({ ...cut.probed, ...cut.exit_policy }),
  ];
  while (sizeOf(cut) > MAX_REPORT_BYTES) {
    const longest = lists.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a));
    longest.length >>= 1;
  }
  return cut;
}
