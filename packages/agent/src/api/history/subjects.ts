/** Everything that the history follows, with the settings that an operator can change. */

import { type ClientId, founderOf, type LiveRecord, type PeerBody, type Scope } from "@arctic/core";
import type { Settings } from "../../history/describe.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { servesDashboard } from "../resources/peer-state.ts";
import { bodyOf, liveServices } from "../resources/service-records.ts";
import { compact } from "../service-body.ts";

export interface Subject {
  readonly type: string;
  readonly id: string;
  /** JSON text. */
  readonly settings: string;
  /** The record that gave the subject these settings. */
  readonly record: LiveRecord | undefined;
}

/** The scope that a caller needs to see the changes of a type. */
export const SCOPE_BY_TYPE: Readonly<Record<string, Scope>> = {
  peer: "peers.read",
  license: "peers.read",
  service: "services.read",
  client: "credentials.read",
};

export function subjectsOf(peer: LocalPeer): Subject[] {
  const { registry, peers, cluster } = peer.node;
  const members = registry.live("peer").filter(({ owner }) => owner === peer.identity.peerId || peers.isMember(owner));
  const { license_id, expires_at, max_nodes, max_services } = cluster.license;
  const license = { name: license_id, expires_at, max_nodes, max_services };
  return [
    ...members.map((record) => subjectOf("peer", record, peerSettings)),
    ...liveServices(peer).map((record) => subjectOf("service", record, serviceSettings)),
    ...[...credentialsOf(peer).values()]
      .filter(({ id }) => cluster.clients.get(id as ClientId)?.ended === undefined)
      .map((record) => clientSubject(peer, record)),
    { type: "license", id: "license", settings: JSON.stringify(license), record: undefined },
  ];
}

/** The name that a client was given when it was created. */
export function clientNames(peer: LocalPeer): (id: string) => string | undefined {
  const credentials = credentialsOf(peer);
  return (id) => {
    const name = credentials.get(id)?.body.name;
    if (typeof name === "string") return name.slice(0, 255);
    return id === founderOf(peer.node.cluster.id) ? "founder" : undefined;
  };
}

/** The record that created each client. Others with its id do not count. */
function credentialsOf({ node }: LocalPeer): Map<string, LiveRecord> {
  const { clients } = node.cluster;
  const counting = node.registry.live("credential").filter(({ id, owner }) => {
    const client = clients.get(id as ClientId);
    return client !== undefined && (owner === id || clients.key(owner as ClientId)?.clientId === client.madeBy);
  });
  return new Map(counting.map((record) => [record.id, record]));
}

/** Each change is compared with all subjects, and most of their records are the same as before. */
const subjectByRecord = new WeakMap<LiveRecord, Subject>();

function subjectOf(type: string, record: LiveRecord, settingsOf: (record: LiveRecord) => Settings): Subject {
  const known = subjectByRecord.get(record);
  if (known !== undefined) return known;
  const subject = { type, id: record.id, settings: JSON.stringify(settingsOf(record)), record };
  subjectByRecord.set(record, subject);
  return subject;
}

function peerSettings(record: LiveRecord): Settings {
  const body = record.body as unknown as PeerBody;
  const { name, description, addresses, api_access } = body;
  const role = body.entry?.role ?? "none";
  return {
    name,
    description,
    addresses,
    api_access,
    role,
    dashboard: servesDashboard(body),
    is_relay: body.is_relay === true,
  };
}

function serviceSettings(record: LiveRecord): Settings {
  const body = bodyOf(record);
  return {
    name: body.name,
    source_peer_id: record.owner,
    target_peer_id: body.target_peer_id,
    requires_interface: body.requires_interface,
    desired_ipv4_cidr: body.desired_ipv4_cidr,
    desired_ipv6_cidr: body.desired_ipv6_cidr,
    interface_parent: body.interface_parent,
    fully_transparent: body.fully_transparent,
    bandwidth_limit_mbps: body.bandwidth_limit_mbps,
    routes: body.routes.map(compact),
  };
}

function clientSubject(peer: LocalPeer, record: LiveRecord): Subject {
  const client = peer.node.cluster.clients.get(record.id as ClientId);
  const settings = { name: record.body.name, scopes: client?.scopes, rotations: (client?.keys.length ?? 1) - 1 };
  return { type: "client", id: record.id, settings: JSON.stringify(settings), record };
}
