import type { Device, Network, Rule } from "@arctic/client/schema";
import {
  Access,
  type AccessDifference,
  accessDifference,
  accessFrom,
  type ForwardedDomain,
  type NamedServer,
  type Network as NetworkValue,
  type Rule as RuleValue,
  withNames,
} from "@arctic/core/access";
import { formatAddress } from "@arctic/core/cidr";
import { placeholdersFor } from "../devices/enrolled.ts";
import { forwardersOf } from "../names/forwarding.ts";

/** A change to one network, rule, server or domain. An item that is replaced without a new value is deleted. */
interface Edit {
  readonly replacedNetwork?: string | undefined;
  readonly network?: NetworkValue | undefined;
  readonly replacedRule?: string | undefined;
  readonly rule?: RuleValue | undefined;
  readonly replacedServer?: string | undefined;
  readonly server?: NamedServer | undefined;
  readonly replacedDomain?: string | undefined;
  readonly domain?: ForwardedDomain | undefined;
  /** Present if the delegation changes: its groups afterwards. */
  readonly delegatedGroups?: readonly string[] | undefined;
}

export interface Preview extends AccessDifference {
  /** A sentence for each rule that would lose its effect. */
  readonly broken: readonly string[];
}

/** Assigns a device to the gateway that has its session, where its traffic enters after a failover. */
export const atSessionGateway = (device: Device): Device => ({
  ...device,
  peer_id: device.session_peer_id ?? device.peer_id,
});

const isInForce = ({ is_expired }: Pick<Rule, "is_expired">): boolean => is_expired !== true;

/**
 * Builds the access policy in force from the API's lists.
 * @param delegatedGroups each has a placeholder in place of its enrolled devices
 */
export function accessOf(
  networks: readonly Network[],
  rules: readonly (RuleValue & Pick<Rule, "is_expired">)[],
  devices: readonly Device[] = [],
  servers: readonly NamedServer[] = [],
  delegatedGroups: readonly string[] = [],
): Access {
  const people = placeholdersFor(delegatedGroups, rules).map((one) => ({ ...one, changed_at: "" }));
  const atGateways = devices
    .filter(isInForce)
    .map(atSessionGateway)
    .flatMap(({ person, ...device }) => (person === undefined ? device : []));
  return accessFrom([...networks, ...people], rules.filter(isInForce), atGateways, servers, delegatedGroups);
}

export interface AccessLists {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices?: readonly Device[] | undefined;
  readonly servers?: readonly NamedServer[] | undefined;
  readonly domains?: readonly ForwardedDomain[] | undefined;
  readonly delegatedGroups?: readonly string[] | undefined;
}

/** Everything that allows traffic between networks. */
interface Allowed {
  readonly access: Access;
  readonly domains: readonly ForwardedDomain[];
}

/** Returns the access that opens and closes between two states, including DNS to the servers of forwarded domains. */
export function differenceOf(before: Allowed, after: Allowed): AccessDifference {
  const { opens, closes } = accessDifference(before.access, after.access);
  const was = forwardingLines(before);
  const is = forwardingLines(after);
  const beyond = (lines: Map<string, string>, others: Map<string, string>) =>
    [...lines].flatMap(([address, line]) => (others.has(address) ? [] : line));
  return { opens: [...opens, ...beyond(is, was)], closes: [...closes, ...beyond(was, is)] };
}

/** Returns a line for the address of each DNS server. */
function forwardingLines({ access, domains }: Allowed): Map<string, string> {
  const servers = domains.flatMap((domain) => forwardersOf(access, domain));
  return new Map(
    servers.map(({ address, lan }) => {
      const text = formatAddress(address);
      return [text, `all gateways → ${lan.name} (${text}/${address.family === 4 ? 32 : 128}): tcp/53,udp/53`];
    }),
  );
}

function replaced<T extends { readonly name: string }>(
  all: readonly T[],
  name: string | undefined,
  item: T | undefined,
): T[] {
  return [...all.filter((one) => one.name !== name), ...(item ? [item] : [])];
}

/**
 * Returns the connections that a change would open or close, and the rules that it would break. A rename has no effect.
 * Pure.
 */
export function previewOf(now: AccessLists, edit: Edit): Preview {
  const { replacedNetwork, network, replacedRule, rule } = edit;
  const names = new Map(replacedNetwork && network ? [[replacedNetwork, network.name]] : []);
  const renamed = now.networks.map((one) => ({ ...one, name: names.get(one.name) ?? one.name }));
  const rules = now.rules.map((one) => withNames(one, names));
  const kept = rules.filter(({ name }) => name !== replacedRule);
  const { servers = [], domains = [] } = now;
  const before = accessOf(renamed, rules, now.devices, servers, now.delegatedGroups);
  const others = before.networks.filter(
    ({ name, enrolment }) => enrolment === undefined && name !== (network?.name ?? replacedNetwork),
  );
  const rulesAfter = [...kept.filter(isInForce), ...(rule ? [rule] : [])];
  const groups = edit.delegatedGroups ?? now.delegatedGroups;
  const after = new Access(
    [...others, ...(network ? [network] : []), ...placeholdersFor(groups, rulesAfter)],
    rulesAfter,
    replaced(servers, edit.replacedServer, edit.server),
    groups,
  );
  const broken = kept.flatMap((one) => {
    const [flaw] = (before.flawOfRule(one) === undefined && after.flawOfRule(one)) || [];
    return flaw === undefined ? [] : `the rule ${one.name} then ${flaw}`;
  });
  const domainsAfter = replaced(domains, edit.replacedDomain, edit.domain);
  return { ...differenceOf({ access: before, domains }, { access: after, domains: domainsAfter }), broken };
}
