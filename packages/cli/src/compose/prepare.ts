import {
  ApiError,
  type Client,
  type ClientAuth,
  type ClusterIdentity,
  ConnectionError,
  fetchTlsFingerprint,
  type Peer,
  type Service,
  TlsMismatchError,
  type Trust,
} from "@arctic/client";
import { isAgent } from "@arctic/controlplane";
import { observeAccess } from "../access/observe.ts";
import { endpointsOf, fingerprintsOf, type KnownCluster } from "../config/config.ts";
import { configPathOf, readConfig } from "../config/config-file.ts";
import { CredentialStore } from "../config/credential-store.ts";
import { configFailure, EXIT, Failure } from "../host/failure.ts";
import {
  boundTo,
  credentialsOf,
  identityOf,
  openClient,
  pinned,
  requireListening,
  trustOfCluster,
} from "../session/clients.ts";
import { warnOfLostConfiguration } from "../session/losses.ts";
import { isEnded, isPeerDown, withName } from "../session/pick.ts";
import {
  acceptTimeoutMsOf,
  checkedEndpoint,
  givenAuth,
  givenTrust,
  type SessionFlags,
  timeoutMsOf,
} from "../session/session.ts";
import { composePlan, hasAddress, hubCandidates, type Observed, type ObservedPeer, type Plan } from "./plan.ts";
import type { Compose } from "./schema.ts";

/** The plan, with the state that it is based on. */
export interface Prepared {
  readonly compose: Compose;
  readonly probes: ReadonlyMap<string, Probe>;
  readonly hub: Hub | undefined;
  readonly observed: Observed;
  readonly plan: Plan;
}

/** Reads the state of all hosts and makes a plan. */
export async function prepare(
  compose: Compose,
  access: Access,
  options: { readonly isPruning: boolean; readonly isIgnoringUnreachable: boolean },
): Promise<Prepared> {
  const probes = await probePeers(compose, access);
  const named = await hubAtUrl(compose, access);
  const { hub, observed: seen } = await observeByFirst(
    compose,
    probes,
    named ? [named] : await hubsOf(compose, probes, access),
  );
  const observed = options.isIgnoringUnreachable ? withDownSkipped(seen, probes) : seen;
  const plan = composePlan(compose, observed, { isPruning: options.isPruning });
  if (plan.unreachable.length > 0 && !options.isIgnoringUnreachable) throw unreachable(plan);
  if (plan.unreachable.length === compose.peers.length) throw unreachable(plan);
  if (named !== undefined) requireMember(observed, named);
  if (plan.access.conflict !== undefined)
    throw new Failure(EXIT.general, "CONFLICT", `${plan.access.conflict}.`, {
      next: "Nothing was changed. With --prune, networks that are not in the file are deleted.",
    });
  await warnOfTakeovers(plan, probes, access);
  // A recovery token or an access token cannot be relayed, so its caller still dials the members that answer.
  const isRelayed = named?.auth.type === "credentials";
  return { compose, probes: isRelayed ? withMembersSilent(probes, observed) : probes, hub, observed, plan };
}

/** Marks the members that are down as unreachable, so that the plan also skips their networks and devices. */
function withDownSkipped(observed: Observed, probes: Prepared["probes"]): Observed {
  const peers = [...observed.peerByName].map(([name, peer]): [string, ObservedPeer] => {
    const seen = probes.get(name);
    const isSkipped = peer.type === "member" && peer.isDown === true && seen?.type === "silent";
    return [name, isSkipped ? { type: "unreachable", reason: seen.reason } : peer];
  });
  return { ...observed, peerByName: new Map(peers) };
}

/** Lists what the configured clusters lose whose hosts the plan adds. */
async function warnOfTakeovers(
  { steps }: Plan,
  probes: Prepared["probes"],
  { store, timeoutMs }: Access,
): Promise<void> {
  for (const step of steps) {
    const seen = step.type === "add" ? probes.get(step.peer) : undefined;
    if (step.type !== "add" || seen?.type !== "peer") continue;
    const own = store.clusters().find((cluster) => isKnownIn(cluster, seen.identity));
    if (own === undefined) continue;
    const client = openClient({
      endpoints: [step.address],
      trust: trustOfCluster(own),
      auth: credentialsOf(own),
      timeoutMs,
    });
    await warnOfLostConfiguration(client, seen.identity.peer_id, `when ${step.peer} is added`);
  }
}

/** Throws a Failure if the file describes another cluster than the hub's. */
function requireMember({ peerByName }: Observed, hub: Hub): void {
  if ([...peerByName.values()].some(({ type }) => type === "member")) return;
  throw configFailure(
    `no peer of the file is a member of the cluster at ${hub.client.currentEndpoint()}.`,
    "Nothing was changed. Check --url, or list a member of that cluster under peers.",
  );
}

/** Marks the members as silent, so that the hub relays all calls to them. */
function withMembersSilent(probes: Prepared["probes"], { peerByName }: Observed): Prepared["probes"] {
  const silent: Probe = { type: "silent", reason: "it is reached through --url" };
  return new Map([...probes].map(([name, seen]) => [name, peerByName.get(name)?.type === "member" ? silent : seen]));
}

function unreachable({ unreachable: peers }: Plan): Failure {
  const lines = peers.map(({ peer, reason }) => `\n  ${peer}: ${reason}`);
  return new Failure(EXIT.connection, "PEER_UNREACHABLE", `these peers cannot be reached:${lines.join("")}`, {
    next: "Nothing was changed. Start their agents, or skip them with --ignore-unreachable.",
    details: peers,
  });
}

/** The unverified answer of a host. */
type Probe =
  | { readonly type: "not_bootstrapped"; readonly fingerprint: string }
  | { readonly type: "peer"; readonly fingerprint: string; readonly identity: ClusterIdentity }
  | { readonly type: "silent"; readonly reason: string };

/** The peer through which the cluster is read and changed. */
export interface Hub {
  /** The peer's name in the file, or the hub's URL if the file does not have its address. */
  readonly name: string;
  readonly publicKey: string;
  readonly client: Client;
  readonly auth: ClientAuth;
  /** The configured cluster. Absent if the operator passed a token. */
  readonly cluster: KnownCluster | undefined;
}

/** How a compose command authenticates. `given` and `trust` come from flags, and override the store. */
export interface Access {
  /** The agent or load balancer that serves as the hub, from `--url`. */
  readonly url: string | undefined;
  readonly given: ClientAuth | undefined;
  readonly trust: Trust | undefined;
  readonly store: CredentialStore;
  readonly timeoutMs: number;
  readonly acceptTimeoutMs: number;
}

/** Asks every host in the file for its identity. */
async function probePeers(compose: Compose, access: Access): Promise<Map<string, Probe>> {
  const known = new Set(access.store.clusters().flatMap(endpointsOf));
  const probes = compose.peers.map(async ({ name, address }): Promise<[string, Probe]> => {
    if (compose.peers.some((other) => other.address === address && other.name !== name))
      return [
        name,
        { type: "silent", reason: "another peer has the same address, so this one must join with a ticket" },
      ];
    // Use a short timeout for a known member: if its agent hangs, other members can report on it. A new host must
    // answer itself.
    const isReplaceable = access.url !== undefined || (known.has(address) && compose.peers.length > 1);
    return [name, await probe(address, isReplaceable ? access.acceptTimeoutMs : access.timeoutMs, access)];
  });
  return new Map(await Promise.all(probes));
}

/**
 * Returns the peers for which credentials exist, starting with the current cluster's peers. Empty if no host is
 * bootstrapped yet.
 */
async function hubsOf(compose: Compose, probes: ReadonlyMap<string, Probe>, access: Access): Promise<Hub[]> {
  const peers = hubCandidates(compose).flatMap((name) => {
    const seen = probes.get(name);
    return seen?.type === "peer" ? [{ name, seen }] : [];
  });
  const known = access.store
    .clusters()
    .flatMap((cluster) =>
      peers.filter(({ seen }) => isKnownIn(cluster, seen.identity)).map((peer) => ({ ...peer, cluster })),
    );
  const candidates = [...known, ...peers.map((peer) => ({ ...peer, cluster: undefined }))];
  const hubs = candidates.flatMap(({ name, seen, cluster }): Hub[] => {
    const trust = access.trust ?? (cluster === undefined ? undefined : trustOfCluster(cluster));
    const auth = access.given ?? (cluster === undefined ? undefined : credentialsOf(cluster));
    if (trust === undefined || auth === undefined) return [];
    const address = addressOf(compose, name);
    const client = openClient({ endpoints: [address], trust, auth, timeoutMs: access.timeoutMs });
    return [{ name, publicKey: seen.identity.public_key, client, auth, cluster }];
  });
  if ([...probes.values()].every(({ type }) => type === "silent")) return hubsOfSilent(compose, access);
  if (hubs.length > 0 || peers.length === 0) return hubs;
  // The configuration does not list a host that joined with a ticket, but it lists other peers of the host's cluster.
  const joined = access.store
    .clusters()
    .find(({ cluster_id }) => peers.some(({ seen }) => seen.identity.cluster_id === cluster_id));
  if (joined === undefined || endpointsOf(joined).length === 0) throw noCredentials(peers.map(({ name }) => name));
  return [await configuredHub(compose, joined, access)];
}

/**
 * Returns the current cluster's hub if the file has the name and the address of one of its members. No address in a file
 * may answer here: the sites are behind NAT, and a cloud instance does not always reach its own public address.
 */
async function hubsOfSilent(compose: Compose, access: Access): Promise<Hub[]> {
  const [current] = access.store.clusters();
  if (current === undefined || endpointsOf(current).length === 0) return [];
  const isInFile = (member: Peer): boolean =>
    compose.peers.some(({ name, address }) => name === member.name && hasAddress(member, address));
  try {
    const hub = await configuredHub(compose, current, access);
    return (await hub.client.allPeers()).some(isInFile) ? [hub] : [];
  } catch (error) {
    if (error instanceof ConnectionError) return [];
    throw error;
  }
}

async function configuredHub(compose: Compose, cluster: KnownCluster, access: Access): Promise<Hub> {
  const { timeoutMs, acceptTimeoutMs, given: auth = credentialsOf(cluster) } = access;
  const trust = access.trust ?? trustOfCluster(cluster);
  const client = openClient({ endpoints: endpointsOf(cluster), trust, auth, timeoutMs, acceptTimeoutMs });
  return hubOver(compose, await client.getIdentity(), { client, auth, cluster });
}

/** Returns the hub that `--url` names. Returns `undefined` without that flag, or if the host is not bootstrapped. */
async function hubAtUrl(compose: Compose, access: Access): Promise<Hub | undefined> {
  const { url, store, timeoutMs, acceptTimeoutMs } = access;
  if (url === undefined) return undefined;
  const hasCertificate = !url.startsWith("http://");
  const seen = access.trust === undefined && hasCertificate ? await probe(url, timeoutMs, access) : undefined;
  if (seen?.type === "not_bootstrapped") return undefined;
  const options = { endpoints: [url], timeoutMs, acceptTimeoutMs };
  const clusters = store.clusters();
  const identity = await identityOf(
    openClient({ ...options, trust: access.trust ?? pinned(...clusters.flatMap(fingerprintsOf)) }),
  );
  if (identity === undefined) return undefined;
  const cluster = clusters.find(({ cluster_id }) => cluster_id === identity.cluster_id);
  const auth = access.given ?? (cluster && credentialsOf(cluster));
  const trust = access.trust ?? (cluster && trustOfCluster(cluster));
  if (auth === undefined) throw noCredentials([url]);
  return hubOver(compose, identity, { client: openClient({ ...options, trust, auth }), auth, cluster });
}

/** Makes a hub of a client whose requests may reach any agent. `identity` is the identity of one such agent. */
function hubOver(compose: Compose, identity: ClusterIdentity, hub: Pick<Hub, "client" | "auth" | "cluster">): Hub {
  const url = hub.client.currentEndpoint();
  const name = compose.peers.find(({ address }) => `https://${address}` === url)?.name ?? url;
  // A new host accepts only the peer with `publicKey`, so that peer has to add it.
  const { addPeer } = boundTo(identity.peer_id, hub);
  return { ...hub, name, publicKey: identity.public_key, client: { ...hub.client, addPeer } };
}

/** Reads the cluster through the first hub that is not an internal peer. Prefers a hub that takes change sets. */
async function observeByFirst(
  compose: Compose,
  probes: ReadonlyMap<string, Probe>,
  [hub, ...others]: readonly Hub[],
): Promise<Pick<Prepared, "hub" | "observed">> {
  const sameCluster = others.filter(({ cluster }) => cluster?.cluster_id === hub?.cluster?.cluster_id);
  try {
    return { hub, observed: await observe(compose, probes, hub) };
  } catch (error) {
    if (error instanceof ApiError && error.code === "API_INTERNAL_ONLY" && sameCluster.length > 0)
      return observeByFirst(compose, probes, sameCluster);
    throw error;
  }
}

/** Combines the answers of the hosts with the state of the cluster. */
async function observe(compose: Compose, probes: ReadonlyMap<string, Probe>, hub: Hub | undefined): Promise<Observed> {
  const members = hub === undefined ? [] : await hub.client.allPeers();
  const services: Service[] = hub === undefined ? [] : await hub.client.allServices();
  const peerByName = new Map(
    compose.peers.map(({ name, address }): [string, ObservedPeer] => [
      name,
      observedPeer(name, address, probes.get(name), members),
    ]),
  );
  requireNoneReinstalled(compose, peerByName, members);
  const access = hub && (await observeAccess(hub.client));
  const memberNames = new Map(members.filter(isAgent).map(({ id, name }) => [id, name]));
  return { peerByName, services, access: access && { ...access, memberNames } };
}

/**
 * Throws a Failure if a new host would get the name of a member. Any host that answers at the address could take that
 * member's place, so only an operator can confirm that the member was reinstalled.
 */
function requireNoneReinstalled(compose: Compose, peerByName: Observed["peerByName"], members: readonly Peer[]): void {
  const listed = new Set([...peerByName.values()].flatMap((one) => (one.type === "member" ? one.peer.id : [])));
  const others = members.filter((peer) => !isEnded(peer) && !listed.has(peer.id));
  const found = compose.peers.flatMap(({ name, address }) => {
    const type = peerByName.get(name)?.type;
    if (type !== "not_bootstrapped" && type !== "stranger") return [];
    return withName(others, name).map(({ id }) => ({ peer: name, address, peer_id: id }));
  });
  if (found.length === 0) return;
  const lines = found.map((one) => `\n  ${one.peer}: the host at ${one.address} is not the member ${one.peer_id}`);
  const commands = found.map(({ peer_id }) => `arctic peers delete ${peer_id}`).join("; ");
  throw new Failure(EXIT.general, "PEER_REINSTALLED", `these hosts were reinstalled or replaced:${lines.join("")}`, {
    next: `Nothing was changed. Check the address. If it is right, revoke the old peer and apply the file again: ${commands}`,
    details: found,
  });
}

export function addressOf(compose: Compose, name: string): string {
  const peer = compose.peers.find((candidate) => candidate.name === name);
  return peer?.address ?? "";
}

async function probe(address: string, handshakeMs: number, { timeoutMs, acceptTimeoutMs }: Access): Promise<Probe> {
  try {
    await requireListening(address, handshakeMs, acceptTimeoutMs);
    const fingerprint = await fetchTlsFingerprint(address, timeoutMs);
    const client = openClient({ endpoints: [address], trust: pinned(fingerprint), timeoutMs });
    const identity = await identityOf(client);
    return identity === undefined ? { type: "not_bootstrapped", fingerprint } : { type: "peer", fingerprint, identity };
  } catch (error) {
    if (error instanceof ConnectionError || error instanceof TlsMismatchError || error instanceof ApiError) {
      return { type: "silent", reason: error.message };
    }
    throw error;
  }
}

function observedPeer(name: string, address: string, seen: Probe | undefined, members: readonly Peer[]): ObservedPeer {
  const live = members.filter((peer) => !isEnded(peer));
  switch (seen?.type) {
    case "not_bootstrapped":
      return { type: "not_bootstrapped" };
    case "peer": {
      const { peer_id } = seen.identity;
      const member = live.find((peer) => peer.id === peer_id);
      if (member !== undefined) return { type: "member", peer: member };
      const ended = members.find((peer) => peer.id === peer_id);
      if (ended === undefined) return { type: "stranger", peerId: peer_id };
      const change = ended.state === "left" ? "left the cluster" : "was revoked";
      return {
        type: "unreachable",
        reason: `${peer_id} ${change}. Delete the state of its agent and bootstrap the host again`,
      };
    }
    default: {
      const named = live.filter((peer) => peer.name === name);
      const found = named.length === 1 ? named : live.filter((peer) => hasAddress(peer, address));
      const [member] = found;
      if (member !== undefined && found.length === 1)
        return { type: "member", peer: member, isDown: isPeerDown(member) };
      return { type: "unreachable", reason: seen?.reason ?? "no answer" };
    }
  }
}

/** Whether the peer is in this configured cluster. */
export function isKnownIn({ cluster_id, peers }: KnownCluster, identity: ClusterIdentity): boolean {
  return identity.cluster_id === cluster_id && peers.some(({ peer_id }) => peer_id === identity.peer_id);
}

function noCredentials(names: readonly string[]): Failure {
  return configFailure(
    `${names.join(", ")}: the host belongs to a cluster that is not configured here.`,
    "Add --credentials-file or --config with the file that has its credentials, or --token and --tls-fingerprint.",
  );
}

/** Returns the credentials and settings that a compose command uses to call the cluster. */
export function accessFrom(
  flags: SessionFlags,
  options: { readonly isConfigSaved: boolean; readonly credentialsPath: string | undefined },
): Access {
  const configPath = configPathOf(flags);
  const writable = [options.credentialsPath, options.isConfigSaved ? configPath : undefined].filter(
    (path) => path !== undefined,
  );
  return {
    url: flags.url === undefined ? undefined : checkedEndpoint(flags.url).text,
    given: givenAuth(flags),
    trust: givenTrust(flags),
    store: new CredentialStore(configPath, writable),
    timeoutMs: timeoutMsOf(flags, readConfig(configPath)),
    acceptTimeoutMs: acceptTimeoutMsOf(flags, readConfig(configPath)),
  };
}
