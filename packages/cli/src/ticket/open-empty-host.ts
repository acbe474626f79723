/** Opens a bootstrapped host to the current cluster, if the operator owns that host and it has nothing to lose. */

import type { Client } from "@arctic/client";
import { observedState, readPolicy } from "../access/observe.ts";
import { clusterAt } from "../config/config.ts";
import { credentialsOf, openClient, pinned } from "../session/clients.ts";
import { type ClusterSession, type SessionFlags, timeoutMsOf } from "../session/session.ts";

/** Returns true if the host at the address now accepts the answering peer. Any doubt leaves the host as it is. */
export async function openEmptyHost(
  { client, config }: ClusterSession,
  flags: SessionFlags,
  address: string,
): Promise<boolean> {
  const known = clusterAt(config, address);
  const adding = await client.getIdentity();
  if (known === undefined || known.cluster.cluster_id === adding.cluster_id) return false;
  const host = openClient({
    endpoints: [`https://${address}`],
    trust: pinned(known.peer.tls_fingerprint),
    auth: credentialsOf(known.cluster),
    timeoutMs: timeoutMsOf(flags, config),
  });
  if (!(await isEmpty(host).catch(() => false))) return false;
  await host.reopen({ accept_key: adding.public_key });
  return true;
}

async function isEmpty(host: Client): Promise<boolean> {
  const [peers, credentials, services, policy] = await Promise.all([
    host.allPeers(),
    host.allCredentials(),
    host.allServices(),
    readPolicy(host),
  ]);
  const { subjects } = observedState(policy);
  return peers.length === 1 && credentials.length <= 1 && services.length === 0 && subjects.length === 0;
}
