/** Reads a cluster's policy, and gives it to the planner. */

import {
  type AccessStatus,
  ApiError,
  type Client,
  type Device,
  type DeviceDefaults,
  type Domain,
  type Failover,
  type Network,
  type RevokedKey,
  type Rule,
  type Server,
} from "@arctic/client";
import type { PolicyLists } from "@arctic/controlplane";
import { blocksOf, type State, stateOf } from "@arctic/controlplane";

export interface ObservedAccess extends PolicyLists {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  /** Includes the enrolled devices. */
  readonly devices?: readonly Device[] | undefined;
  readonly failovers?: readonly Failover[] | undefined;
  readonly servers?: readonly Server[] | undefined;
  readonly domains?: readonly Domain[] | undefined;
  readonly revokedKeys?: readonly RevokedKey[];
  readonly deviceDefaults?: DeviceDefaults | undefined;
  /** The names of the members that run agents, by id. */
  readonly memberNames?: ReadonlyMap<string, string>;
  readonly status?: AccessStatus;
  readonly requiresApproval: boolean;
}

/** Returns `undefined` if the credential may not read the policy. */
export function observeAccess(client: Client): Promise<ObservedAccess | undefined> {
  return unlessForbidden(readPolicy(client));
}

/** Reads every resource. */
export async function readPolicy(client: Client) {
  // The revision is read first, so that the lists are at least as recent.
  const status = await client.getAccess();
  const [networks, rules, devices, failovers, servers, domains] = await Promise.all([
    client.allNetworks(),
    client.allRules(),
    client.allDevicesWithEnrolled(),
    client.allFailovers(),
    client.allServers(),
    client.allDomains(),
  ]);
  const [revokedKeys, page, deviceDefaults, clusterDomain, signIn, people] = await Promise.all([
    client.allRevokedKeys(),
    client.listDevices({ limit: 1 }),
    client.getDeviceDefaults(),
    client.getClusterDomain(),
    status.delegated_groups && client.getSignIn(),
    unlessForbidden(client.allPeople()),
  ]);
  return {
    networks,
    rules,
    devices,
    failovers,
    servers,
    domains,
    revokedKeys,
    deviceRange: page.is_range_set ? page.range : undefined,
    deviceDefaults,
    clusterDomain,
    delegation: signIn?.delegation,
    blocks: blocksOf(people ?? []),
    status,
    requiresApproval: status.requires_approval,
  } satisfies ObservedAccess & Record<Exclude<keyof PolicyLists, "suspensions">, unknown>;
}

export function observedState(observed: Omit<ObservedAccess, "requiresApproval"> | undefined): State {
  return stateOf(observed ?? {}, observed?.status);
}

/** Returns the reply, or `undefined` if the caller lacks the required scope. */
export async function unlessForbidden<T>(reply: Promise<T>, onForbidden?: () => void): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (!(error instanceof ApiError && error.code === "FORBIDDEN")) throw error;
    onForbidden?.();
    return undefined;
  }
}
