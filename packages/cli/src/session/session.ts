/** Chooses the cluster, the credential and the agents with which a command works. */

import { type Client, type ClientAuth, fetchTlsFingerprint, parseEndpoint, type Trust } from "@arctic/client";
import { isId, type PeerId } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import { readFingerprint } from "@arctic/core/readers";
import {
  type Config,
  clusterAt,
  currentCluster,
  DEFAULT_TIMEOUT_SECONDS,
  endpointsOf,
  fingerprintsOf,
  type KnownCluster,
} from "../config/config.ts";
import { configPathOf, readConfig } from "../config/config-file.ts";
import { type Environment, environmentOf } from "../host/environment.ts";
import { configFailure, EXIT, Failure, usageFailure, valueFrom } from "../host/failure.ts";
import { readPrivate } from "../host/files.ts";
import { credentialsOf, openClient, pinned, requireListening, trustOfCluster } from "./clients.ts";
import { localAccess } from "./local-agent.ts";
import { pickPeer } from "./pick.ts";

/** The flags that choose an agent and how to call it. */
export interface SessionFlags {
  readonly url?: string | undefined;
  readonly token?: string | undefined;
  readonly config?: string | undefined;
  readonly "recovery-token"?: string | undefined;
  readonly "recovery-token-file"?: string | undefined;
  readonly peer?: string | undefined;
  readonly "tls-fingerprint"?: string | undefined;
  readonly "ca-file"?: string | undefined;
  readonly timeout?: number | undefined;
}

/** An open client with its configuration. */
export interface ClusterSession {
  readonly client: Client;
  readonly auth: ClientAuth;
  readonly config: Config;
  readonly configPath: string;
  /** The configured cluster. Absent with `--url`, because that agent may belong to a different cluster. */
  readonly cluster: KnownCluster | undefined;
}

/**
 * A `public` session sends no secret, so it accepts an unknown certificate. A `no_failover` session calls only the
 * default peer, for commands that cannot be relayed. `public_no_failover` is both.
 */
export type SessionKind = "authenticated" | "public" | "no_failover" | "public_no_failover";

/**
 * Opens a client. Flags override the environment, which overrides the configuration. Without a configured cluster, root
 * reaches this host's own agent.
 */
export async function openSession(given: SessionFlags, kind: SessionKind): Promise<ClusterSession> {
  const configPath = configPathOf(given);
  const config = readConfig(configPath);
  const current = currentCluster(config);
  const restored = current && restoredHostOf(current, given);
  const here = restored && { url: restored.url, "tls-fingerprint": restored.tlsFingerprint };
  const flags = current === undefined ? withLocalAccess(given) : { ...given, ...here };
  // If the configuration has this endpoint, use that cluster's credential and certificate.
  const cluster = (flags.url === undefined ? undefined : clusterAt(config, flags.url)?.cluster) ?? current;
  const known = flags.url === undefined ? endpointsOfCluster(cluster, configPath) : [flags.url];
  const isPinned = kind.endsWith("no_failover") && flags.peer === undefined && flags.url === undefined;
  const endpoints = (isPinned ? clusterAt(config, known[0] ?? "")?.peer.endpoints : undefined) ?? known;
  const timeoutMs = timeoutMsOf(flags, config);
  const isPublic = kind.startsWith("public");
  const auth: ClientAuth = isPublic ? { type: "none" } : (restored?.auth ?? authOf(flags, cluster));
  const acceptTimeoutMs = acceptTimeoutMsOf(flags, config);
  const trust = await trustOf(flags, cluster, endpoints, { timeoutMs, acceptTimeoutMs }, isPublic);
  const client = openClient({ endpoints, auth, timeoutMs, acceptTimeoutMs, trust });
  const answering = flags.peer === undefined ? undefined : await peerNamed(client, flags.peer);
  return {
    client: client.viaPeer(answering),
    auth,
    config,
    configPath,
    cluster: flags.url === undefined ? cluster : undefined,
  };
}

/**
 * Returns how root reaches this host's agent, if that agent is on hold after a restore and belongs to the cluster. The
 * agent accepts the configured credential only with its recovery token. A credential from the environment gets no such help.
 */
function restoredHostOf(
  cluster: KnownCluster,
  flags: SessionFlags,
): { readonly url: string; readonly tlsFingerprint: string; readonly auth: ClientAuth } | undefined {
  const isElsewhere = flags.url !== undefined && flags["recovery-token-file"] === undefined;
  const access = isElsewhere ? undefined : localAccess(flags);
  if (access?.isRestored !== true) return undefined;
  // The configuration may lack this host, so the token's file also says that the operator means it.
  const isMeant = flags["recovery-token-file"] !== undefined || fingerprintsOf(cluster).includes(access.tlsFingerprint);
  if (!isMeant) return undefined;
  if (givenAuth({ ...flags, "recovery-token-file": undefined }) !== undefined) return undefined;
  const { client_id: clientId, client_secret: clientSecret } = cluster;
  return { ...access, auth: { type: "credentials", clientId, clientSecret, recoveryToken: access.token } };
}

/** Returns a client for a configured member other than this peer, or `undefined` if none answers. */
export async function clientWithout(
  peer: PeerId,
  { cluster, config, auth }: ClusterSession,
  flags: SessionFlags,
): Promise<Client | undefined> {
  if (cluster === undefined || auth.type !== "credentials") return undefined;
  const others = { ...cluster, peers: cluster.peers.filter(({ peer_id }) => peer_id !== peer) };
  const endpoints = endpointsOf(others);
  if (endpoints.length === 0) return undefined;
  const timeouts = { timeoutMs: timeoutMsOf(flags, config), acceptTimeoutMs: acceptTimeoutMsOf(flags, config) };
  const client = openClient({ ...timeouts, endpoints, auth, trust: trustOfCluster(others) });
  return client.getIdentity().then(
    () => client,
    () => undefined,
  );
}

/**
 * Adds the address, certificate and token of this host's agent, unless the flags name another agent. A given token is
 * kept.
 */
function withLocalAccess(flags: SessionFlags): SessionFlags {
  const isElsewhere = flags.url !== undefined && flags["recovery-token-file"] === undefined;
  if (isElsewhere || givenTrust(flags) !== undefined) return flags;
  const access = localAccess(flags);
  if (access === undefined) return flags;
  const { url, token, tlsFingerprint } = access;
  const secret = givenAuth(flags) === undefined ? { "recovery-token": token } : {};
  return { ...flags, url, ...secret, "tls-fingerprint": tlsFingerprint };
}

export function timeoutMsOf(flags: SessionFlags, config: Config): number {
  return (flags.timeout ?? config.preferences.timeout ?? DEFAULT_TIMEOUT_SECONDS) * 1000;
}

/** Returns how long to wait for a host to accept a connection. The default allows for one lost SYN. */
export function acceptTimeoutMsOf(flags: SessionFlags, config: Config): number {
  return (flags.timeout ?? config.preferences.timeout ?? 1.4) * 1000;
}

/**
 * The token or credential from the flags or the environment. A recovery token overrides an access token, which
 * overrides a credential.
 */
export function givenAuth(flags: SessionFlags): ClientAuth | undefined {
  const environment = environmentOf();
  const recovery =
    flags["recovery-token"] ?? environment.recoveryToken ?? recoveryTokenIn(flags["recovery-token-file"]);
  if (recovery !== undefined) return { type: "recovery", token: recovery };
  const token = flags.token ?? environment.token;
  return token === undefined ? credentialIn(environment) : { type: "token", token };
}

function credentialIn({ clientId, clientSecret }: Environment): ClientAuth | undefined {
  if (clientId === undefined && clientSecret === undefined) return undefined;
  const next =
    "Set ARCTIC_CLIENT_ID and ARCTIC_CLIENT_SECRET to what arctic credentials create printed, or unset both.";
  if (clientSecret === undefined) throw configFailure("ARCTIC_CLIENT_SECRET is not set.", next);
  // Do not quote the value: it may be the secret in the wrong variable.
  if (!isId("cli", clientId)) throw configFailure("ARCTIC_CLIENT_ID is not a client id, such as cli_01KB….", next);
  return { type: "credentials", clientId, clientSecret };
}

/** Returns the method of verifying the server that the flags select, if any. */
export function givenTrust(flags: SessionFlags): Trust | undefined {
  if (flags["ca-file"] !== undefined) return { type: "ca_file", path: flags["ca-file"] };
  const text = flags["tls-fingerprint"];
  return text === undefined ? undefined : pinned(valueFrom("--tls-fingerprint", text, readFingerprint));
}

/** Throws a usage failure if the text is not the address of an agent. */
export function checkedEndpoint(text: string) {
  try {
    return parseEndpoint(text);
  } catch (error) {
    throw usageFailure(`${messageOf(error)}.`);
  }
}

function authOf(flags: SessionFlags, cluster: KnownCluster | undefined): ClientAuth {
  const given = givenAuth(flags);
  if (given !== undefined) return given;
  if (cluster === undefined) return { type: "none" };
  return credentialsOf(cluster);
}

/** Chooses how to verify the server. Secrets are sent only to a verified server, or over plain HTTP on loopback. */
async function trustOf(
  flags: SessionFlags,
  cluster: KnownCluster | undefined,
  endpoints: readonly string[],
  { timeoutMs, acceptTimeoutMs }: { readonly timeoutMs: number; readonly acceptTimeoutMs: number },
  isPublic: boolean,
): Promise<Trust | undefined> {
  const parsed = endpoints.map(checkedEndpoint);
  const given = givenTrust(flags);
  if (given !== undefined) return given;
  const isPublicElsewhere = isPublic && flags.url !== undefined;
  if (cluster !== undefined && !isPublicElsewhere) return trustOfCluster(cluster);
  const [first] = parsed;
  if (first === undefined || parsed.every((endpoint) => !endpoint.isTls)) return undefined;
  await requireListening(first.text, timeoutMs, acceptTimeoutMs);
  const shown = await fetchTlsFingerprint(first.text, timeoutMs);
  if (isPublic) return pinned(shown);
  throw new Failure(
    EXIT.configuration,
    "TLS_UNKNOWN",
    `the certificate of ${first.text} is unknown, so no credentials were sent.`,
    {
      next: `Run arctic cluster identity on that host. If it shows the same fingerprint, add: --tls-fingerprint ${shown}`,
      details: { tls_fingerprint: shown },
    },
  );
}

function endpointsOfCluster(cluster: KnownCluster | undefined, configPath: string): string[] {
  if (cluster === undefined) {
    throw configFailure(
      `there is no current cluster in ${configPath}.`,
      "Choose one with arctic config use, create one with arctic init, or specify an agent with --url. On a host that " +
        "joined a cluster, root needs no configuration.",
    );
  }
  const endpoints = endpointsOf(cluster);
  if (endpoints.length > 0) return endpoints;
  throw configFailure(`${configPath} has no endpoint for ${cluster.cluster_id}.`, "Specify an agent with --url.");
}

function recoveryTokenIn(path: string | undefined): string | undefined {
  if (path === undefined) return undefined;
  const text = readPrivate(path, "the recovery token file")?.trim();
  if (text === undefined || text === "") throw configFailure(`the recovery token file ${path} is missing or empty.`);
  return text;
}

async function peerNamed(client: Client, text: string): Promise<PeerId> {
  if (isId("peer", text)) return text;
  return pickPeer(await client.allPeers(), text).id;
}
