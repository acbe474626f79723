import type { Client, Peer } from "@arctic/client";
import { EXIT, Failure } from "../host/failure.ts";
import { openClient, pinned } from "./clients.ts";
import { acceptTimeoutMsOf, type ClusterSession, type SessionFlags, timeoutMsOf } from "./session.ts";
import { knownPeerFrom } from "./update-config.ts";

/** Opens a client that accepts only the gateway's certificate, so that no failover and no load balancer reaches another peer. */
export async function directClient(session: ClusterSession, flags: SessionFlags, gateway: Peer): Promise<Client> {
  const { client, auth, config, cluster } = session;
  // A token is valid only at the agent that the command calls, and plain HTTP reaches only loopback.
  const isPlain = client.currentEndpoint().startsWith("http://");
  const known = [...(cluster?.peers.filter(({ peer_id }) => peer_id === gateway.id) ?? []), ...knownPeerFrom(gateway)];
  if (gateway.is_local && isPlain) return client;
  const [first] = known;
  if (first === undefined || (!gateway.is_local && auth.type !== "credentials"))
    throw new Failure(EXIT.connection, "CONNECTION", "this command cannot call that agent itself.");
  const endpoints = [...(gateway.is_local ? [client.currentEndpoint()] : []), ...known.flatMap((one) => one.endpoints)];
  return openClient({
    endpoints: [...new Set(endpoints)],
    auth,
    trust: pinned(first.tls_fingerprint),
    timeoutMs: timeoutMsOf(flags, config),
    acceptTimeoutMs: acceptTimeoutMsOf(flags, config),
  });
}
