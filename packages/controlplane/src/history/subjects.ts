/** An item that the history tracks, with the settings that an operator can change. */

import type { Settings } from "@arctic/client/portable";
import { compact } from "@arctic/client/schema";
import type { ClientId, LiveRecord, PeerBody, Scope, SignedRecord } from "@arctic/core";
import { APPROVALS_REQUIRED, type Policy } from "@arctic/core/access";
import { knownDevicesOf } from "../devices/enrolled.ts";
import { credentialsOf } from "../records/client-names.ts";
import { bodyOf, liveService, liveServices } from "../records/live-services.ts";
import { servesDashboard } from "../records/peer-fields.ts";
import { listsOf } from "../records/policy-cache.ts";
import type { RecordView } from "../records/view.ts";
import { settingsOf, subjectsIn } from "../resources/state.ts";
import { RESOURCE_TYPES } from "../resources/table.ts";
import { signInSubjects } from "./people.ts";

export interface HistorySubject {
  readonly type: string;
  readonly id: string;
  /** JSON text. */
  readonly settings: string;
  /** The record of a peer, a service or a client. */
  readonly record: LiveRecord | undefined;
}

/** The scope that a caller needs to see the changes of a type. */
export const SCOPE_BY_TYPE: Readonly<Record<string, Scope>> = {
  peer: "peers.read",
  license: "peers.read",
  service: "services.read",
  approval: "services.read",
  setting: "services.read",
  ...Object.fromEntries(RESOURCE_TYPES.map((type) => [type, "access.read"])),
  person: "access.read",
  enrolment: "access.read",
  client: "credentials.read",
};

export function subjectsOf(peer: RecordView): HistorySubject[] {
  const { registry, peers, cluster } = peer.node;
  const members = registry.live("peer").filter(({ owner }) => owner === peer.identity.peerId || peers.isMember(owner));
  const { license_id, expires_at, max_nodes, max_services } = cluster.license;
  const license = { name: license_id, expires_at, max_nodes, max_services };
  return [
    ...members.map((record) => subjectOf("peer", record, peerSettings)),
    ...liveServices(peer).map((record) => subjectOf("service", record, serviceSettings)),
    ...[...credentialsOf(peer.node).values()]
      .filter(({ id }) => cluster.clients.get(id as ClientId)?.ended === undefined)
      .map((record) => clientSubject(peer, record)),
    ...policySubjects(peer),
    { type: "license", id: "license", settings: JSON.stringify(license), record: undefined },
  ];
}

/** Like {@link subjectsOf}, but returns only the subjects affected by these service records. */
export function serviceSubjectsOf(peer: RecordView, services: readonly SignedRecord[]): HistorySubject[] {
  return services
    .flatMap(({ owner, id }) => liveService(peer, owner, id) ?? [])
    .map((record) => subjectOf("service", record, serviceSettings));
}

/** Caches subjects by record: most changes compare all subjects, and most records are unchanged. */
const subjectByRecord = new WeakMap<LiveRecord, HistorySubject>();

function subjectOf(type: string, record: LiveRecord, read: (record: LiveRecord) => Settings): HistorySubject {
  const known = subjectByRecord.get(record);
  if (known !== undefined) return known;
  const subject = { type, id: record.id, settings: JSON.stringify(read(record)), record };
  subjectByRecord.set(record, subject);
  return subject;
}

const subjectsByPolicy = new WeakMap<Policy, HistorySubject[]>();

function policySubjects(peer: RecordView): HistorySubject[] {
  const { policy } = peer;
  const known = subjectsByPolicy.get(policy);
  if (known !== undefined) return known;
  const suspensions = knownDevicesOf(peer).flatMap(({ name, public_key }) => {
    const suspension = policy.suspensions.get(public_key);
    return suspension
      ? { type: "suspension", id: name, settings: { public_key, expires_at: suspension.expires_at } }
      : [];
  });
  const approvals =
    policy.changedAt(APPROVALS_REQUIRED) > 0 ? [{ type: "setting", id: "approvals", settings: {} }] : [];
  const subjects = [...subjectsIn(listsOf(policy)), ...suspensions, ...signInSubjects(peer), ...approvals].map(
    ({ type, id, settings }) => ({
      type,
      id,
      // A block's name is the person's id, which the history shows by the person's present name.
      settings: JSON.stringify(type === "block" ? { ...settings, name: undefined } : settings),
      record: undefined,
    }),
  );
  subjectsByPolicy.set(policy, subjects);
  return subjects;
}

function peerSettings(record: LiveRecord): Settings {
  const body = record.body as unknown as PeerBody;
  const role = body.entry?.role ?? "none";
  return settingsOf("peer", { ...body, role, dashboard: servesDashboard(body), is_relay: body.is_relay === true });
}

function serviceSettings(record: LiveRecord): Settings {
  const body = bodyOf(record);
  return settingsOf("service", { ...body, source_peer_id: record.owner, routes: body.routes.map(compact) });
}

function clientSubject(peer: RecordView, record: LiveRecord): HistorySubject {
  const client = peer.node.cluster.clients.get(record.id as ClientId);
  const settings = { name: record.body.name, scopes: client?.scopes, rotations: (client?.keys.length ?? 1) - 1 };
  return { type: "client", id: record.id, settings: JSON.stringify(settings), record };
}
