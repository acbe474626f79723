/** Compares a cluster before and after a revocation or a new license, and lists the access that would return. */

import { clientNames, isSharedTicket, openSharedTickets } from "@arctic/controlplane/agent";
import { type Crypto, type License, type Millis, msFromRfc3339 } from "@arctic/core";
import { endOfDevice, Policy } from "@arctic/core/access";
import { authorityAfter, escapesException, POLICY_FIELDS, type TrustChange } from "@arctic/core/internal";
import type { Clock } from "../../base/host/clock.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";

/** A request that revokes a credential or installs a license. */
export interface RecoveryRequest {
  readonly context: { readonly crypto: Crypto; readonly clock: Clock };
  readonly peer: () => LocalPeer;
  readonly query: { readonly [Flag in "restore_access" | "keep_created" | "keep_devices"]?: string | undefined };
}

/** Something that an operator removed or restricted, and that would be back as it was before. */
interface RestoredAccess {
  readonly type:
    | "credential"
    | "ticket"
    | "peer"
    | "network"
    | "device"
    | "rule"
    | "server"
    | "domain"
    | "service"
    | "setting"
    | "decisions of";
  readonly name: string;
}

/** Returns the access that the cluster would have after the change, and does not have now. */
export function restoredAccess(crypto: Crypto, peer: LocalPeer, change: TrustChange, now: Millis): RestoredAccess[] {
  const { node } = peer;
  const { registry, cluster } = node;
  const next = authorityAfter(crypto, node, change);
  const before = new Policy(node, now);
  const after = new Policy({ registry, cluster: { id: cluster.id, clients: next.clients } }, now);
  const names = clientNames(node);
  const clients = [...next.clients.all()].filter(
    (client) =>
      !isSharedTicket(client) &&
      client.ended === undefined &&
      cluster.clients.get(client.clientId)?.ended !== undefined,
  );
  const open = new Set(openSharedTickets(cluster.clients, now).map(({ clientId }) => clientId));
  const tickets = openSharedTickets(next.clients, now).flatMap(({ clientId }) => (open.has(clientId) ? [] : clientId));
  const members = new Set(authorityAfter(crypto, node, {}).members());
  const peers = next.members().filter((id) => !members.has(id));
  const devices = after.devices.filter((device) => endOfDevice(device) > now);
  const services = registry
    .live("service")
    .filter(({ id }) => before.approvalOf(id) === "ended" && after.approvalOf(id) !== "ended");
  const { exceptions } = after.access;
  const namesByType: [RestoredAccess["type"], string[]][] = [
    ["credential", clients.map(({ clientId }) => names.get(clientId) ?? clientId)],
    ["ticket", tickets],
    ["peer", peers.map((id) => peer.bodyOf(id)?.name ?? id)],
    ["network", widened("network", before.networks, after.networks, exceptions)],
    ["device", widened("device", before.devices, devices, exceptions)],
    ["rule", widened("rule", before.rules, after.rules)],
    ["server", widened("server", before.servers, after.servers, exceptions)],
    ["domain", widened("domain", before.domains, after.domains)],
    ["service", services.map(({ id, body }) => String(body.name ?? id))],
    ["setting", before.requiresApproval && !after.requiresApproval ? ["services without approval"] : []],
    ["setting", restoredSignIn(before, after)],
    ["decisions of", laterEnds(cluster.license, change.license).map((id) => names.get(id) ?? id)],
  ];
  return namesByType.flatMap(([type, list]) => list.map((name) => ({ type, name })));
}

/** Lists the blocks and the suspensions of enrolled devices that would end, and an earlier delegation that would return. */
function restoredSignIn(before: Policy, after: Policy): string[] {
  const ended = before.blocks.filter(({ name }) => !after.blocks.some((block) => block.name === name));
  const nameOf = (id: string): string => before.people.find((person) => person.id === id)?.name ?? id;
  const returns = after.delegation !== undefined && after.delegation.changed_at !== before.delegation?.changed_at;
  const resumed = after.allDevices.filter(
    ({ person, public_key }) => person && before.suspensions.has(public_key) && !after.suspensions.has(public_key),
  );
  return [
    ...resumed.map(({ name }) => `no suspension of ${name}`),
    ...(returns ? ["earlier terms of the sign-in"] : []),
    ...ended.map(({ name }) => `no block of ${nameOf(name)}`),
  ];
}

type Field = (typeof POLICY_FIELDS.rule)["from"];

interface Named {
  readonly name: string;
  readonly first_name?: string | undefined;
  readonly expires_at?: string | undefined;
}

/** Returns the names of the items that are new in `after`, last longer, or grant something that they did not. */
function widened(
  type: keyof typeof POLICY_FIELDS,
  before: readonly Named[],
  after: readonly Named[],
  exceptions: ReadonlySet<string> = new Set(),
): string[] {
  const idOf = ({ name, first_name = name }: Named): string => first_name;
  const endOf = ({ expires_at = "" }: Named): Millis => msFromRfc3339(expires_at) ?? Number.POSITIVE_INFINITY;
  const presentById = new Map(before.map((item) => [idOf(item), item]));
  const isWider = (item: Named): boolean => {
    const present = presentById.get(idOf(item));
    if (present === undefined || escapesException(present, item, exceptions)) return true;
    return Object.entries(POLICY_FIELDS[type]).some(([name, field]) =>
      name === "expires_at"
        ? endOf(item) > endOf(present)
        : grantsMore(field, Reflect.get(present, name), Reflect.get(item, name)),
    );
  };
  return after.filter(isWider).map(({ name }) => name);
}

function grantsMore(field: Field, present: unknown, next: unknown): boolean {
  if (field.kind !== "restricting" || field.effect === "none") return false;
  if (field.effect === "removes") return [present ?? []].flat().some((item) => ![next].flat().includes(item));
  if (next === undefined) return field.effect === "limits" && present !== undefined;
  if (present === undefined) return field.effect === "adds";
  const granted = [present].flat();
  return [next].flat().some((item) => !granted.includes(item));
}

/**
 * Returns the clients whose decisions would count for longer. This peer has dropped those decisions, so it cannot say
 * what they grant, but another peer may still hold them.
 */
function laterEnds(held: License, next: License | undefined): string[] {
  const msOf = (instant = ""): Millis => msFromRfc3339(instant) ?? 0;
  return (held.ends ?? []).flatMap(({ id, decisions_until }) =>
    msOf(next?.ends?.find((end) => end.id === id)?.decisions_until) > msOf(decisions_until) ? [id] : [],
  );
}
