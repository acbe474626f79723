/** Makes this new host a member of a cluster whose other members it cannot dial. They dial it, at a lost member's address. */
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Client, Credential as ListedCredential } from "@arctic/client";
import { createSecret } from "@arctic/client";
import type { HandOver, SuccessionClaim } from "@arctic/client/schema";
import { isAgent, reasonForReplacing } from "@arctic/controlplane";
import type { ClientId, ClusterId, Identity, License, OperatorKey, PeerId } from "@arctic/core";
import {
  admitPeer,
  base64urlFromBytes,
  createIdentity,
  nobleCrypto,
  operatorKeyFrom,
  replacePeer,
  rfc3339FromMs,
} from "@arctic/core";
import { predecessorsAfter, signObject, withKept } from "@arctic/core/internal";
import { unlessForbidden } from "../access/observe.ts";
import type { KnownCluster } from "../config/config.ts";
import { currentCluster, withCluster } from "../config/config.ts";
import { readConfig, writeConfig } from "../config/config-file.ts";
import { readConfiguration } from "../history/configuration.ts";
import { configFailure, EXIT, Failure, usageFailure } from "../host/failure.ts";
import { ask } from "../host/prompt.ts";
import { signLicense } from "../license/license-file.ts";
import { operatorKeyText, operatorOf } from "../license/operator-key.ts";
import { namesOf, remainingAccessIn, sayRemainingAccess } from "../license/remaining-access.ts";
import type { RootKey } from "../license/root-key.ts";
import type { LocalAgent } from "../session/local-agent.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

const POLL_MS = 500;
/** A member at a metered site asks every two minutes. */
const WAIT_LIMIT_MS = 150_000;
const SAME_HASHES_LIMIT_MS = 15_000;

export interface Succession {
  /** The name or id of the lost member. */
  readonly lost: string;
  readonly local: LocalAgent;
  readonly configPath: string;
  /** If present, it signs in place of the configured credential. */
  readonly rootKey: RootKey | undefined;
}

/** A member has answered this host's claim. Nothing is stored yet, here or there. */
export interface Contact {
  readonly identity: Identity;
  readonly claim: SuccessionClaim;
  readonly handOver: HandOver;
}

/** Shows a claim until a member answers it. Throws a Failure if none does. */
export async function awaitMember({ lost, local, configPath, rootKey }: Succession): Promise<Contact> {
  const cluster = rootKey === undefined ? currentCluster(readConfig(configPath)) : undefined;
  const operator = cluster && keyOf(cluster);
  const secretKey = (rootKey ?? operator)?.secretKey;
  if (secretKey === undefined)
    throw configFailure(
      "this host has no operator's credential.",
      "Add --license-key FILE, or an operator's configuration with --config FILE.",
    );
  const identity = createIdentity(nobleCrypto, Date.now());
  const claim = signObject(nobleCrypto, "succession", secretKey, {
    peer_id: identity.peerId,
    public_key: base64urlFromBytes(identity.publicKey),
    tls_fingerprint: local.tlsFingerprint,
    ...(operator && { key_id: operator.keyId }),
  });
  const request = {
    claim,
    cluster_id: cluster?.cluster_id as ClusterId | undefined,
    root_key: rootKey?.root.public_key ?? cluster?.license_root,
  };
  say(oneLine(`Waiting for a member to dial the address of ${lost}, which must lead to this host.`));
  for (const endsAt = performance.now() + WAIT_LIMIT_MS; performance.now() < endsAt; await sleep(POLL_MS)) {
    const { hand_overs } = await local.client.claimSuccession(request);
    const isLost = (one: HandOver, id: PeerId) => id === lost || nameIn(one, id)?.toLowerCase() === lost.toLowerCase();
    // A thief may run the lost host, so its own answer does not count.
    const [handOver] = hand_overs.filter((one) => !isLost(one, one.from));
    if (handOver === undefined) continue;
    // A revoked peer has no record, and so no name.
    const name = nameIn(handOver, handOver.missing);
    if (name === undefined || isLost(handOver, handOver.missing)) return { identity, claim, handOver };
    throw usageFailure(oneLine(`this host has the address of ${name}, not of ${lost}.`), "Nothing was changed.");
  }
  throw new Failure(EXIT.connection, "CONNECTION", "no member has answered this host. Nothing was changed.", {
    next: "Check that the old address and port lead here, and that the key or credential belongs to their cluster and may add peers.",
  });
}

export function nameIn({ records }: HandOver, peer: PeerId): string | undefined {
  const record = records.find(({ kind, id }) => kind === "peer" && id === peer);
  return (record?.body as { readonly name?: string } | undefined)?.name;
}

/** Admits this host. With the license key, it first renews the license with a new operator, whose secret it saves. */
export async function joinAsSuccessor(
  { lost, local, configPath, rootKey }: Succession,
  { identity, claim, handOver }: Contact,
): Promise<void> {
  const { cluster_id, license_root, from, missing, address, members } = handOver;
  const operator = keyOf(
    rootKey ? preparedOperator(configPath) : (currentCluster(readConfig(configPath)) as KnownCluster),
  );
  const held = handOver.license as License;
  const license =
    rootKey === undefined ? held : withOperator(withKept(held, handOver.kept_licenses as License[]), operator, rootKey);
  const by = { crypto: nobleCrypto, operator, customerId: license.customer_id, now: Date.now() };
  const name = nameIn(handOver, missing);
  // Without a free seat, the revocation cannot wait.
  const revocations =
    name && members >= license.max_nodes ? [replacePeer(by, missing, reasonForReplacing(name), name)] : [];
  const decisions = [...revocations, admitPeer(by, identity.peerId)].map((record) => ({ ...record }));
  await local.client.join({
    peer_id: identity.peerId,
    secret_key: base64urlFromBytes(identity.secretKey),
    name: interimName(lost),
    cluster_id,
    license: { ...license },
    license_root,
    records: [...handOver.records, ...decisions],
    invited_by: from,
    address,
    succession: claim,
  });
}

/** The successor's name until it takes the lost member's name, which is the last step. */
const interimName = (lost: string): string => `successor of ${lost}`.slice(0, 128);

/** Whether an earlier run has joined this host in the place of that member. */
export async function isSuccessorOf({ client }: LocalAgent, lost: string): Promise<boolean> {
  const self = (await client.allPeers()).find(({ is_local }) => is_local);
  if (self?.name !== lost && self?.name !== interimName(lost)) return false;
  return (await unlessForbidden(client.getSuccession()))?.claim !== undefined;
}

/** Makes this host the configuration's first peer, with the license's new operator if there is one. It can be repeated. */
export async function saveSuccessor({ local, configPath, rootKey }: Succession): Promise<void> {
  const { cluster_id, peer_id, public_key, tls_fingerprint } = await local.client.getIdentity();
  const license = (await local.client.getLicense()).license as License;
  const config = readConfig(configPath);
  const { license_operator: prepared, ...rest } = config;
  const isPrepared = prepared !== undefined && prepared.client_id === license.operator?.client_id;
  const known = config.clusters[cluster_id];
  const credential = isPrepared ? prepared : known;
  if (credential === undefined)
    throw configFailure(
      `${configPath} has no credential for this host's cluster.`,
      "Use the --config of the first attempt.",
    );
  const self = { peer_id, name: "", endpoints: [local.url.replace("https://", "")], tls_fingerprint, public_key };
  const cluster = {
    ...known,
    ...credential,
    ...(rootKey && { license_root: rootKey.root.public_key }),
    cluster_id,
    customer_id: license.customer_id,
    default_peer: peer_id,
    peers: [self, ...(known?.peers.filter((peer) => peer.peer_id !== peer_id) ?? [])],
  };
  writeConfig(configPath, withCluster(isPrepared ? rest : config, cluster, "make_current"));
  if (isPrepared) say(`A new admin's credential is saved in ${configPath}. It outranks all others.`);
}

/**
 * Returns the valid credentials from the shared credential up to the caller, without the caller. `arctic init` and a replacement
 * by license key save these credentials on the host, so the lost host may hold each of them.
 */
export async function outrankedCredentials(client: Client): Promise<ListedCredential[]> {
  const all = await client.allCredentials({ include_revoked: "true" });
  const chain: ListedCredential[] = [];
  for (let next = all.find(({ is_shared }) => is_shared); next !== undefined;) {
    const { is_current, created_by } = next;
    if (is_current) return chain.filter(({ revoked_at }) => revoked_at === undefined);
    chain.unshift(next);
    next = all.find(({ client_id }) => client_id === created_by);
  }
  return [];
}

/** Lists the credentials and devices that would outlast these credentials. Throws a Failure unless the operator keeps them. */
export async function agreeToKeep(
  client: Client,
  exposed: readonly ListedCredential[],
  flags: { readonly yes: boolean; readonly "keep-created": boolean; readonly "keep-devices": boolean },
): Promise<void> {
  const remainingWith = (client_id: ClientId, keeps: { keep_created: "true" } | { keep_devices: "true" }) =>
    client.deleteCredential(client_id, { ...keeps, dry_run: "true" }).then(() => undefined, remainingAccessIn);
  for (const { client_id } of exposed) {
    const created = flags["keep-created"] ? undefined : await remainingWith(client_id, { keep_devices: "true" });
    const keyed = flags["keep-devices"] ? undefined : await remainingWith(client_id, { keep_created: "true" });
    const credentials = (created?.credentials ?? []).filter(
      (one) => !exposed.some((other) => other.client_id === one.client_id),
    );
    const devices = keyed?.devices ?? [];
    if (credentials.length + devices.length === 0) continue;
    sayRemainingAccess({ credentials, devices });
    if (process.stdin.isTTY && !flags.yes && (await ask("Keep them?"))) continue;
    throw usageFailure(
      `this host has joined, but the old host and its credential ${client_id} are not revoked yet.`,
      "Run the command again with --keep-created and --keep-devices. To remove them instead, first run: " +
        `arctic credentials delete ${client_id} --with-created --with-devices`,
    );
  }
}

/** Their decisions stay, because all other operators and all devices descend from them. */
export async function revokeOutranked(client: Client, credentials: readonly ListedCredential[]): Promise<void> {
  if (credentials.length === 0) return;
  for (const { client_id } of credentials)
    await client.deleteCredential(client_id, { keep_created: "true", keep_devices: "true" });
  say(oneLine(`Revoked the credentials that the old host may hold: ${namesOf(credentials)}.`));
  say("If a thief has used one, undo that: arctic credentials delete ID --decisions-until TIME");
}

/** Waits until this host has the records of a member. Returns a client of that member, which has the older history. */
export async function awaitRecords(client: Client): Promise<Client> {
  for (const endsAt = performance.now() + WAIT_LIMIT_MS; performance.now() < endsAt; await sleep(POLL_MS)) {
    const linked = (await client.allPeers()).find(
      (peer) => peer.state === "connected" && !peer.is_local && isAgent(peer),
    );
    if (linked === undefined) continue;
    const member = client.viaPeer(linked.id);
    const [here, there] = await Promise.all([client, member].map(versionsAt));
    if (!isDeepStrictEqual(here, there)) continue;
    await awaitSameHashes(client, member);
    return member;
  }
  throw new Failure(EXIT.partial, "CONNECTION", "this host has joined, but has not received the cluster's records.", {
    next: "Run the same command again.",
  });
}

/**
 * The enrolled devices are not part of the configuration, and may arrive after it. This wait ends in any case, because the
 * records of a large cluster never stop changing.
 */
async function awaitSameHashes(...clients: readonly [Client, Client]): Promise<void> {
  for (const endsAt = performance.now() + SAME_HASHES_LIMIT_MS; performance.now() < endsAt; await sleep(POLL_MS)) {
    const [here, there] = await Promise.all(clients.map(async (client) => (await client.getStatus()).hashes));
    if (isDeepStrictEqual(here, there)) return;
  }
}

async function versionsAt(client: Client): Promise<string[]> {
  const { subjects } = await readConfiguration(client);
  return subjects
    .map(({ type, id, settings }) => JSON.stringify([type, id, type === "peer" ? settings.name : settings]))
    .sort();
}

type Credential = Pick<KnownCluster, "client_id" | "client_secret">;

function keyOf({ client_id, client_secret }: Credential): OperatorKey {
  return operatorKeyFrom(nobleCrypto, client_secret, { clientId: client_id as ClientId });
}

function preparedOperator(configPath: string): Credential {
  const config = readConfig(configPath);
  const client_secret = createSecret(nobleCrypto);
  const { clientId } = operatorKeyFrom(nobleCrypto, client_secret, { now: Date.now() });
  const { license_operator = { client_id: clientId, client_secret } } = config;
  writeConfig(configPath, { ...config, license_operator });
  return license_operator;
}

function withOperator(held: License, { clientId, publicKey }: OperatorKey, rootKey: RootKey): License {
  const { signature: _signature, key_id: _keyId, ...terms } = held;
  return signLicense(rootKey, {
    ...terms,
    ...operatorOf(held, operatorKeyText({ client_id: clientId, public_key: base64urlFromBytes(publicKey) })),
    renews: predecessorsAfter(held),
    issued_at: rfc3339FromMs(Math.max(Date.now(), Date.parse(held.issued_at) + 1_000)),
  });
}
