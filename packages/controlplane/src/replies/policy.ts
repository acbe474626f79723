/** Describes the items of the policy as the API's replies do. The state of a network also needs the data plane, so the agent adds it. */

import type { Conflict, Device, DeviceState, DnsName, Domain, Failover, Rule, Server } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import {
  type AnyDevice,
  type Authored,
  endOfDevice,
  type Failover as FailoverValue,
  type ForwardedDomain,
  failoverOf,
  faultsOfRule,
  type Gateways,
  type NamedServer,
  networksOfDevice,
  obstacleTexts,
  type Person,
  type Policy,
  type Rule as RuleValue,
} from "@arctic/core/access";
import { formatAddress } from "@arctic/core/cidr";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { endOfRule } from "@arctic/core/internal";
import { etagOf } from "../changes/conditions.ts";
import { gatewayFault } from "../changes/devices.ts";
import { etagFor } from "../changes/items.ts";
import { addressSeenFrom, nameRecordsOf } from "../host-plan/plan-resolver.ts";
import { addressesByGateway, faultsOfDomain } from "../names/forwarding.ts";
import { hasNames } from "../names/resolver-users.ts";
import { clientNames } from "../records/client-names.ts";
import { announcedKeysOf } from "../records/device-service.ts";
import { gatewaysWithoutKey, isMember } from "../records/failover-state.ts";
import { diversionsOf } from "../records/service-diversions.ts";
import type { RecordView } from "../records/view.ts";

/** A list of rules or domains has to fit into a relayed response. */
const MAX_FAULTS = 8;

/** The context that all rules of a list share. */
export interface RuleScene {
  readonly peer: RecordView;
  readonly gateways: Gateways;
  /** The hosts that have an open ticket. */
  readonly invited: ReadonlySet<string>;
  readonly now: number;
}

export function ruleFrom({ peer, gateways, invited, now }: RuleScene, rule: RuleValue & Authored): Rule {
  const { access } = peer.policy;
  const is_expired = rule.expires_at === undefined ? undefined : endOfRule(rule) <= now;
  const diverted = diversionsOf(peer, rule.name).map(({ service, from, to }) =>
    fault("rule_diverted", { service, from: from.name, to: to.name }),
  );
  const found = is_expired ? [] : [...faultsOfRule(rule, access, gateways), ...diverted];
  const isInvited = (name: string) => access.select(name).networks[0]?.peer_ids.every((id) => invited.has(id));
  const faults = found
    .filter(({ facts }) => facts.network === undefined || !isInvited(facts.network))
    .slice(0, MAX_FAULTS);
  const problem = found.length === 0 ? undefined : obstacleTexts(found).join("; ");
  return { ...(rule as Rule), is_expired, etag: etagFor(peer.policy, rule), ...(problem && { problem }), faults };
}

export function deviceFrom(peer: RecordView, device: AnyDevice & Authored, now: number): Device {
  const { access } = peer.policy;
  const is_expired = endOfDevice(device) <= now;
  const [conflict] = networksOfDevice(device).flatMap(({ name }) => access.conflictFacts(name) ?? []);
  const sessionPeer = peer.policy.sessions.gatewayOf(device);
  const gateway = is_expired ? undefined : gatewayFault(peer, sessionPeer);
  const failover = is_expired ? undefined : failoverOf(peer.policy.failovers, device.peer_id);
  const [withoutKey] = failover === undefined ? [] : gatewaysWithoutKey(peer, failover);
  const faults = [conflict && fault("device_conflict", conflict), gateway, withoutKey?.fault].flatMap(
    (one) => one ?? [],
  );
  const origin = peer.policy.originOfDevice(device.name);
  const otherSetters = peer.policy
    .settersOfKey(device.public_key)
    .filter((id) => id !== origin?.key_set_by && id !== origin?.added_by);
  return {
    ...(device as unknown as Device),
    ...origin,
    ...(otherSetters.length > 0 && { key_also_set_by: otherSetters }),
    is_expired,
    suspension: peer.policy.suspensions.get(device.public_key),
    session_peer_id: sessionPeer === device.peer_id ? undefined : sessionPeer,
    person: device.person && ownerFrom(device.person),
    // The lease of an enrolled device changes with each renewal, and must not fail a deletion.
    etag: device.person === undefined ? etagFor(peer.policy, device) : etagOf(device.public_key),
    faults,
    problem: faults[0] && faultText(faults[0]),
  };
}

export function ownerFrom({
  id,
  name,
  has_lease,
  lease_ends_at,
  is_blocked,
}: Person): NonNullable<DeviceState["person"]> {
  return { id, name, has_lease, lease_ends_at, is_blocked };
}

export function failoverFrom(peer: RecordView, failover: FailoverValue & Authored): Failover {
  const { public_key, peer_ids } = failover;
  return {
    ...failover,
    peer_ids: [...peer_ids],
    key_owner_id: peer_ids.find((id) => isMember(peer, id) && announcedKeysOf(peer.bodyOf(id))?.own_key === public_key),
    without_key: gatewaysWithoutKey(peer, failover).map(({ peer_id, fault }) => ({
      peer_id,
      reason: faultText(fault),
    })),
    etag: etagFor(peer.policy, failover),
  };
}

export function serverFrom(policy: Policy, server: NamedServer & Authored): Server {
  return {
    ...server,
    full_name: `${server.name}.${policy.clusterDomain}`,
    addresses: [...server.addresses],
    aliases: server.aliases && [...server.aliases],
    etag: etagFor(policy, server),
    ...withProblem(faultsOfServer(policy, server)),
  };
}

export function domainFrom(policy: Policy, domain: ForwardedDomain & Authored, gateways: Gateways): Domain {
  const faults = faultsOfDomain(policy.access, domain, gateways).slice(0, MAX_FAULTS);
  return { ...domain, to: [...domain.to], etag: etagFor(policy, domain), ...withProblem(faults) };
}

function faultsOfServer({ access }: Policy, server: NamedServer): Fault[] {
  const facts = access.flawOfServer(server);
  return facts === undefined ? [] : [fault("server_unusable", facts)];
}

function withProblem(faults: Fault[]): Pick<Server, "faults" | "problem"> {
  return { faults, ...(faults.length > 0 && { problem: faults.map(faultText).join("; ") }) };
}

/** Includes the servers that are not in force, with their problems. */
export function dnsNamesOf(policy: Policy, gateways: Gateways): DnsName[] {
  const servers = policy.servers.map((server) => {
    const { name, addresses, aliases, description } = server;
    const { problem } = withProblem(faultsOfServer(policy, server));
    return { name, type: "server", addresses: [...addresses], aliases: aliases && [...aliases], description, problem };
  });
  const personByDevice = new Map(policy.allDevices.map(({ name, person }) => [name, person?.name]));
  const others = nameRecordsOf(policy.access, gateways)
    .filter(({ type }) => type !== "server")
    .map((record) => ({
      ...record,
      person: personByDevice.get(record.name),
      addresses: record.addresses.map(({ address }) => formatAddress(address)),
    }));
  return [...servers, ...others].map((one) => ({ ...one, full_name: `${one.name}.${policy.clusterDomain}` }));
}

export function resolversOf(
  policy: Policy,
  gateways: Gateways,
): { peer_id: PeerId; name: string; addresses: string[] }[] {
  if (!hasNames(policy)) return [];
  return [...addressesByGateway(policy.access, gateways)]
    .filter(([peer]) => gateways(peer).problem === undefined)
    .map(([peer_id, own]) => ({
      peer_id,
      name: gateways(peer_id).name,
      addresses: own.map((address) => addressSeenFrom(peer_id, address)),
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function conflictsOf({ policy, node }: RecordView): Conflict[] {
  if (policy.conflicts.length === 0) return [];
  const authors = clientNames(node);
  const withAuthor = (version: Conflict["kept"]): Conflict["kept"] => ({
    ...version,
    changed_by_name: authors.get(version.changed_by),
  });
  return policy.conflicts.map(({ subject, kept, discarded }) => {
    const [prefix = "", firstName = ""] = subject.split(":");
    // The subjects of a network and of its names both use the network's first name.
    const type = prefix === "name" ? "network" : prefix;
    const renamed = type === "network" ? policy.networks.find(({ first_name }) => first_name === firstName) : undefined;
    return {
      subject,
      type,
      name: renamed?.name ?? firstName,
      kept: withAuthor(kept),
      discarded: discarded.map(withAuthor),
    };
  });
}
