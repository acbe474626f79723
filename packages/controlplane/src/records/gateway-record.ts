/** The record in which a host tells all peers what its data plane knows about its site. */

import { isTombstone, type KindDefinition, type PeerId } from "@arctic/core";
import { SESSION_CLAIMS } from "@arctic/core/access";
import { DEVICE_LOG, DEVICE_LOG_RECORDS, ENROLMENT_RECORDS, ENROLMENTS } from "@arctic/core/internal";
import { type GatewayReport, gatewayReportSchema, type ProbedMachines } from "@arctic/dataplane/internal/plan";
import type * as z from "zod";
import { jsonBytesOf } from "../base/json-body.ts";
import { GATEWAY_REPORT } from "./gateway-hosts.ts";
import { isDown, MAX_REPORT_BYTES, stateReportKind } from "./state-report.ts";
import type { RecordView } from "./view.ts";

/** `is_partial`: some lists were cut to fit into the record. */
export type GatewayRecord = GatewayReport & { readonly is_partial?: true };

export const TICKET_REPORT = "app.tickets";

/**
 * The kinds of reports. All but the state report accept any body, as on peers that do not know them. Readers treat a
 * malformed report as absent.
 */
export const REPORT_KINDS: readonly KindDefinition[] = [
  stateReportKind,
  ...[GATEWAY_REPORT, TICKET_REPORT, SESSION_CLAIMS].map((name) => ({
    ...stateReportKind,
    name,
    checkBody: () => undefined,
  })),
  {
    ...stateReportKind,
    name: ENROLMENTS,
    limitPerOwner: ENROLMENT_RECORDS + 1,
    checkId: () => undefined,
    checkBody: () => undefined,
  },
  {
    ...stateReportKind,
    name: DEVICE_LOG,
    retention: "durable",
    // A restored gateway does not know all its records at once, so it may exceed its own limit.
    limitPerOwner: DEVICE_LOG_RECORDS + 64,
    checkId: () => undefined,
    checkBody: () => undefined,
  },
];

/** Whether a kind is a report. Reports are not settings, so they appear neither in the history nor in record events. */
export const isReport = (kind: string): boolean => REPORT_KINDS.some(({ name }) => name === kind);

type Reader = Pick<RecordView, "identity" | "node" | "policy" | "bodyOf">;

const isValidByBody = new WeakMap<object, boolean>();

/** Returns the body of a peer's report of that kind, if it matches the schema. */
export function reportBodyOf<T>(peer: Reader, kind: string, id: PeerId, schema: z.ZodType<T>): T | undefined {
  const record = peer.node.registry.get(kind, id, id);
  if (record === undefined || isTombstone(record)) return undefined;
  if (!isValidByBody.has(record.body)) isValidByBody.set(record.body, schema.safeParse(record.body).success);
  return isValidByBody.get(record.body) ? (record.body as T) : undefined;
}

/** Returns a peer's gossiped report. */
export function gatewayReportOf(peer: Reader, id: PeerId): GatewayRecord | undefined {
  return reportBodyOf(peer, GATEWAY_REPORT, id, gatewayReportSchema);
}

/** Returns the gateways that share a LAN with this peer. The result includes this peer if it has a LAN. */
export function twinsOf(peer: Reader): Set<PeerId> {
  const shared = peer.policy.access.networks.filter(
    (one) => !one.isInternet && one.peer_ids.includes(peer.identity.peerId),
  );
  return new Set(shared.flatMap(({ peer_ids }) => peer_ids));
}

/** Returns the probe results of the other gateways of this peer's networks, except gateways that are down. */
export function probesOfTwins(peer: Reader): ProbedMachines[] {
  const twins = [...twinsOf(peer)].flatMap((id) => peer.node.peers.get(id) ?? []);
  return twins.flatMap((twin) => (isDown(twin) ? [] : (gatewayReportOf(peer, twin.peerId)?.probed ?? [])));
}

/** Fits a report into a record. Drops routes first, then the faults' facts, and then halves the longest list until the report fits. */
export function fittedReport(report: GatewayReport): GatewayRecord {
  const sizeOf = (value: object) => jsonBytesOf(value);
  if (sizeOf(report) <= MAX_REPORT_BYTES) return report;
  const { routes = [] } = report;
  if (routes.length > 0) return fittedReport({ ...report, routes: routes.slice(0, routes.length * 0.9) });
  const withoutFacts = { ...report, faults: report.faults.map(({ facts: _, ...rest }) => rest) };
  if (sizeOf(withoutFacts) <= MAX_REPORT_BYTES) return withoutFacts;
  const cut = structuredClone({ ...withoutFacts, is_partial: true as const });
  const lists = [
    cut.links,
    cut.lans,
    cut.port_forwards,
    cut.faults,
    ...Object.values({ ...cut.probed, ...cut.exit_policy }).filter((value) => Array.isArray(value)),
  ];
  while (sizeOf(cut) > MAX_REPORT_BYTES) {
    const longest = lists.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a));
    longest.length >>= 1;
  }
  return cut;
}
