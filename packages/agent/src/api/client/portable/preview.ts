import type { Device, Network, Rule } from "@arctic/client/schema";
import {
  Access,
  type AccessDifference,
  accessDifference,
  accessFrom,
  type Network as NetworkValue,
  type Rule as RuleValue,
  withNames,
} from "@arctic/core/access";

/** A change to one network or rule. An item that is replaced without a new value is deleted. */
interface Edit {
  readonly replacedNetwork?: string | undefined;
  readonly network?: NetworkValue | undefined;
  readonly replacedRule?: string | undefined;
  readonly rule?: RuleValue | undefined;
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

/** Builds the access policy in force from the API's lists. */
export function accessOf(
  networks: readonly Network[],
  rules: readonly (RuleValue & Pick<Rule, "is_expired">)[],
  devices: readonly Device[] = [],
): Access {
  return accessFrom(networks, rules.filter(isInForce), devices.filter(isInForce).map(atSessionGateway));
}

export interface AccessLists {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices?: readonly Device[] | undefined;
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
  const before = accessOf(renamed, rules, now.devices);
  const others = before.networks.filter(({ name }) => name !== (network?.name ?? replacedNetwork));
  const after = new Access(
    [...others, ...(network ? [network] : [])],
    [...kept.filter(isInForce), ...(rule ? [rule] : [])],
  );
  const broken = kept.flatMap((one) => {
    const [flaw] = (before.flawOfRule(one) === undefined && after.flawOfRule(one)) || [];
    return flaw === undefined ? [] : `the rule ${one.name} then ${flaw}`;
  });
  return { ...accessDifference(before, after), broken };
}
