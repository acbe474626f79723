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
import { takesChangeSets, takesRenames } from "../compat/single-changes.ts";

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
  readonly takesChangeSets?: boolean;
  readonly takesRenames?: boolean;
}

/** Returns `undefined` if the agent knows no networks, or the credential may not read them. */
export function observeAccess(client: Client): Promise<ObservedAccess | undefined> {
  return unlessUnavailable(readPolicy(client));
}

/** Reads every resource. A list is empty if the agent is too old for it. */
export async function readPolicy(client: Client) {
  // The revision is read first, so that the lists are at least as recent.
  const status = await client.getAccess();
  const [networks, rules, devices, failovers, servers, domains] = await Promise.all([
    client.allNetworks(),
    client.allRules(),
    unlessUnavailable(client.allDevicesWithEnrolled()),
    client.allFailovers(),
    client.allServers(),
    client.allDomains(),
  ]);
  const [revokedKeys, page, deviceDefaults, clusterDomain, signIn, people] = await Promise.all([
    client.allRevokedKeys(),
    unlessUnavailable(client.listDevices({ limit: 1 })),
    unlessUnavailable(client.getDeviceDefaults()),
    unlessUnavailable(client.getClusterDomain()),
    status.delegated_groups && client.getSignIn(),
    unlessUnavailable(client.allPeople()),
  ]);
  return {
    networks,
    rules,
    devices: devices ?? [],
    failovers,
    servers,
    domains,
    revokedKeys,
    deviceRange: page?.is_range_set ? page.range : undefined,
    deviceDefaults,
    clusterDomain,
    delegation: signIn?.delegation,
    blocks: blocksOf(people ?? []),
    status,
    requiresApproval: status.requires_approval,
    takesChangeSets: takesChangeSets(status),
    takesRenames: takesRenames(status),
  } satisfies ObservedAccess & Record<Exclude<keyof PolicyLists, "suspensions">, unknown>;
}

export function observedState(observed: Omit<ObservedAccess, "requiresApproval"> | undefined): State {
  return stateOf(observed ?? {}, observed?.status);
}

/** Returns the reply, or `undefined` if the agent is too old for the request or the caller lacks the required scope. */
export async function unlessUnavailable<T>(reply: Promise<T>, onForbidden?: () => void): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (error instanceof ApiError && error.code === "FORBIDDEN") onForbidden?.();
    if (error instanceof ApiError && (error.code === "NOT_FOUND" || error.code === "FORBIDDEN")) return undefined;
    throw error;
  }
}
