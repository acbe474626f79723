/** Resolves the names in the rules of a state, or of the API's lists. Pure. */

import type { Device, Network, Rule } from "@arctic/client/schema";
import type {
  Device as DeviceValue,
  NamedServer,
  Network as NetworkValue,
  Rule as RuleValue,
} from "@arctic/core/access";
import { Access, accessFrom, endOfDevice, networksOfDevice } from "@arctic/core/access";
import { endOfRule, selectorsOf } from "@arctic/core/internal";
import { placeholdersFor } from "../devices/enrolled.ts";
import type { State } from "./state.ts";
import { itemsOf } from "./state.ts";

/**
 * Resolves a state's rules.
 * @param now if given, leaves out the suspended devices, and the devices and rules that have expired by then
 * @param people the networks that stand for enrolled devices
 */
export function accessIn(
  state: State,
  now?: number,
  people: readonly NetworkValue[] = placeholdersFor(state.delegatedGroups, itemsOf(state, "rule")),
): Access {
  const devices = itemsOf(state, "device").map((device, at) => ({
    ...device,
    address: device.address ?? pendingAddress(at),
  }));
  const ofDevices = (now === undefined ? devices : connectable(devices, state, now)).flatMap(networksOfDevice);
  const rules = itemsOf(state, "rule").filter((rule) => now === undefined || endOfRule(rule) > now);
  const networks = [...itemsOf(state, "network"), ...ofDevices, ...people];
  return new Access(networks, rules, itemsOf(state, "server"), state.delegatedGroups, state.emptyGroups, state.hosts);
}

/** Until an agent chooses a device's address, the device has one from a reserved range (RFC 1112) that no network uses. */
export function pendingAddress(index: number): string {
  return `240.0.${index >> 8}.${index & 255}`;
}

/** Returns the devices that are neither expired nor suspended. */
export function connectable<T extends DeviceValue>(devices: readonly T[], state: State, now: number): T[] {
  const suspended = new Set(itemsOf(state, "suspension").map(({ name }) => name));
  return devices.filter((device) => endOfDevice(device) > now && !suspended.has(device.name));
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

/** Returns the rules with a selector in this network. */
export function rulesOfNetwork<R extends Rule>(
  network: string,
  {
    networks,
    rules,
    servers,
  }: { readonly networks: readonly Network[]; readonly rules: readonly R[]; readonly servers: readonly NamedServer[] },
): R[] {
  const access = accessOf(networks, rules, [], servers);
  const isInside = (selector: string) => access.select(selector).networks.some(({ name }) => name === network);
  return rules.filter((rule) => selectorsOf(rule).some(isInside));
}
