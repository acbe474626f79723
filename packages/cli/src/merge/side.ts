/** Connects to the two clusters of a merge, and reads their state. */

import type { DeviceSettings } from "@arctic/client";
import { type Client, ConnectionError, TlsMismatchError } from "@arctic/client";
import { isEnded } from "@arctic/controlplane";
import type { ClusterId } from "@arctic/core";
import { readPolicy } from "../access/observe.ts";
import { type Config, endpointsOf, type KnownCluster } from "../config/config.ts";
import { configFailure } from "../host/failure.ts";
import { credentialsOf, openClient, trustOfCluster } from "../session/clients.ts";
import { acceptTimeoutMsOf, type SessionFlags, timeoutMsOf } from "../session/session.ts";

/** The state of one cluster. `peers` lists only the members. */
export type Side = Awaited<ReturnType<typeof readSide>>;

/** A client, and the cluster of the host that it calls. */
export interface Contact {
  readonly client: Client;
  readonly clusterId: ClusterId;
}

/**
 * Returns a client for one host of the cluster. It does not fail over, because another endpoint may belong to a host that
 * has moved. If all hosts have moved, the client calls one of them.
 */
export async function contactOf(cluster: KnownCluster, config: Config, flags: SessionFlags): Promise<Contact> {
  const timeouts = { timeoutMs: timeoutMsOf(flags, config), acceptTimeoutMs: acceptTimeoutMsOf(flags, config) };
  const options = { ...timeouts, auth: credentialsOf(cluster), trust: trustOfCluster(cluster) };
  let moved: Contact | undefined;
  let failure: unknown = configFailure(`the configuration has no endpoint for ${cluster.cluster_id}.`);
  for (const endpoint of endpointsOf(cluster)) {
    const client = openClient({ ...options, endpoints: [endpoint] });
    try {
      const contact = { client, clusterId: (await client.getIdentity()).cluster_id };
      if (contact.clusterId === cluster.cluster_id) return contact;
      moved ??= contact;
    } catch (error) {
      if (!(error instanceof ConnectionError || error instanceof TlsMismatchError)) throw error;
      failure = error;
    }
  }
  if (moved === undefined) throw failure;
  return moved;
}

export async function readSide({ client, clusterId }: Contact, config: Config) {
  const policy = await readPolicy(client);
  const access = policy.status;
  const [facts, status, license, peers, services] = await Promise.all([
    client.getMergeFacts(),
    client.getStatus(),
    client.getLicense(),
    client.allPeers(),
    client.allServices(),
  ]);
  return {
    client,
    id: clusterId,
    name: config.clusters[clusterId]?.name ?? `the cluster of ${peers.find(({ is_local }) => is_local)?.name}`,
    access,
    facts,
    status,
    license,
    peers: peers.filter((peer) => !isEnded(peer)),
    endedPeers: peers.filter(isEnded),
    services,
    policy,
    devices: policy.devices.filter(({ person }) => person === undefined),
    defaults: policy.deviceDefaults ?? ({} as DeviceSettings),
  };
}
