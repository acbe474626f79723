import { mkdirSync } from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import type { ClusterIdentity, Network } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { createId, nobleCrypto, type PeerId, rfc3339FromMs } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import { hostPortReader } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import { addSite, checkSite, type SiteFlags } from "../access/changes.ts";
import { peerNameFlag, siteFlags } from "../access/flags.ts";
import { adviseOnRouter } from "../access/router-routes.ts";
import { type KnownCluster, withCluster } from "../config/config.ts";
import { configPathOf, readConfig, requireWritable, writeConfig } from "../config/config-file.ts";
import { EXIT, Failure, valueFrom } from "../host/failure.ts";
import { readPrivate, writeNew } from "../host/files.ts";
import { confirm } from "../host/prompt.ts";
import { signLicense } from "../license/license-file.ts";
import { createRootKey, DEFAULT_ROOT_KEY_PATH, type RootKey, readRootKey, rootKeyText } from "../license/root-key.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { clusterFrom } from "../session/bootstrap.ts";
import { credentialsOf, openClient, pinned } from "../session/clients.ts";
import { type LocalAgent, openLocalAgent, requireNotRemoved } from "../session/local-agent.ts";
import { warnOfLostConfiguration } from "../session/losses.ts";
import { withNextStep } from "../session/write-outcome.ts";
import { invite, joinInstructions, noteIfPrivate } from "../ticket/invite.ts";
import { NEVER_EXPIRES, NO_LIMIT } from "../view/format.ts";
import { say } from "../view/output.ts";
import { clientSecretText, rescueSecret } from "../view/rescue-secret.ts";

const FOR_A_LOST_SECRET =
  "If the operator's secret is lost, keep the cluster and name a new operator with the license key: see arctic license operator-key --help";

export default class Init extends ClusterCommand {
  static override summary = "Create a cluster with this host as its first peer.";
  static override description =
    "Run it as root on a host where arctic-agent runs. It creates your own license root and a license that never expires and " +
    "has no limits, saves the operator's secret in the configuration, and prints a ticket for the next host. If you have a " +
    "license from a vendor, use arctic bootstrap instead.";
  static override examples = [
    "arctic init --name site-a",
    "arctic init --name hq --network 10.1.0.0/24",
    "arctic init --name hub --address hub.example.com",
  ];
  static override flags = {
    name: peerNameFlag({ helpValue: "NAME", summary: "Name of the peer. Default: the host name." }),
    address: Flags.string({
      multiple: true,
      multipleNonGreedy: true,
      helpValue: "HOST[:PORT]",
      summary:
        "Address to announce instead of the detected ones, such as a cloud instance's public address. Default port: the agent's. Can be repeated.",
    }),
    "license-key": Flags.string({
      helpValue: "FILE",
      default: DEFAULT_ROOT_KEY_PATH,
      summary: "Key file of the license root. It is created if it does not exist.",
    }),
    force: Flags.boolean({
      summary:
        "Replace the cluster of a host that is its only peer, and lose its networks, devices and rules. For a lost secret, use arctic license operator-key instead.",
    }),
    relay: Flags.boolean({
      allowNo: true,
      default: true,
      summary:
        "Let this host relay traffic between peers that cannot reach each other, such as branches behind NAT. Default: on.",
    }),
    ...siteFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Init);
    const configPath = configPathOf(flags);
    const name = flags.name ?? hostname();
    checkSite(flags, name);
    const local = await openLocalAgent(flags);
    const readAddress = hostPortReader(Number(new URL(local.url).port || 443));
    const addresses = flags.address?.map((text) => valueFrom("--address", text, readAddress));
    const { identity } = local;
    if (identity !== undefined) await requireNotRemoved(local);
    if (identity !== undefined && !flags.force) {
      const { peer_id, cluster_id } = identity;
      const known = readConfig(configPath).clusters[cluster_id];
      const network = known && (await addFirstSite(known, local, flags));
      this.print(flags, { cluster_id, peer_id, created: false, network }, () =>
        network === undefined
          ? memberText(identity, known !== undefined)
          : `The cluster exists already. Added ${network.cidr} as the network ${network.name}. To add a host: arctic peers invite`,
      );
      return;
    }
    checkClock();
    requireWritable(configPath);
    if (identity !== undefined) await confirmReplacement(local, identity, flags);
    const cluster =
      identity === undefined
        ? await createCluster(local, readOrCreateKey(flags["license-key"]), name)
        : await recreateCluster(local, identity, name);
    save(configPath, cluster);
    const client = clientOf(cluster, local);
    // With --force, the peer keeps its record, so the setting may also have to be turned off.
    if (flags.relay || identity !== undefined || addresses !== undefined)
      await client.updatePeer(cluster.default_peer as PeerId, { is_relay: flags.relay, addresses });
    const invited = await invite(client, cluster);
    const network = await addSite(client, flags, cluster.default_peer as PeerId, name).catch((error: unknown) => {
      throw withNextStep(error, "The cluster is created, without the network. Correct the command, and run it again.");
    });
    const { cluster_id, default_peer: peer_id } = cluster;
    const { ticket, expires_at } = invited;
    const shown = {
      cluster_id,
      peer_id,
      created: true,
      license_key: flags["license-key"],
      ticket,
      expires_at,
      network,
    };
    this.print(flags, shown, () => `Cluster created. ${joinInstructions(invited)}`);
    noteIfPrivate(ticket, flags);
    if (network !== undefined)
      say(
        `${network.cidr} is the network ${network.name}. To add a site with its LAN: arctic peers invite --name SITE --network CIDR. ` +
          "To connect all sites: arctic access allow --from all --to all",
      );
    if (network !== undefined) await adviseOnRouter(client, network.name);
    say(
      `Move ${flags["license-key"]} to a safe place off this host. With it and this host's address or DNS name, you can replace the host if it is lost.`,
    );
  }
}

/** Lists what a new cluster costs, and asks. A cluster that an interrupted run has left costs nothing. */
async function confirmReplacement(
  { client }: LocalAgent,
  { peer_id }: ClusterIdentity,
  flags: { readonly yes: boolean },
): Promise<void> {
  // The agent refuses a peer that has other members.
  if ((await client.getStatus()).totals.members > 1) return;
  const losesPolicy = await warnOfLostConfiguration(client, peer_id, "when this host gets a new cluster");
  const credentials = await client.allCredentials();
  if (!losesPolicy && credentials.length <= 1 && (await client.getSignIn()).delegation === undefined) return;
  say(`Warning: all ${countText(credentials.length, "credential")} of the present cluster will stop working.`);
  say(FOR_A_LOST_SECRET);
  await confirm("Replace the cluster of this host? This cannot be undone.", flags);
}

/** Finishes a run that ended before it added its network. Does nothing unless the cluster has one peer and no network. */
async function addFirstSite(cluster: KnownCluster, local: LocalAgent, flags: SiteFlags): Promise<Network | undefined> {
  if (flags.network === undefined) return undefined;
  const [self, ...others] = await local.client.allPeers();
  if (self === undefined || others.length > 0 || (await local.client.allNetworks()).length > 0) return undefined;
  return addSite(clientOf(cluster, local), flags, self.id, self.name);
}

function memberText({ peer_id, cluster_id }: ClusterIdentity, isKnown: boolean): string {
  const next = isKnown
    ? "To add a host: arctic peers invite"
    : `The configuration has no access to that cluster. ${FOR_A_LOST_SECRET}`;
  return `This host is already a member of ${cluster_id} (${peer_id}). Nothing was changed. ${next}`;
}

/**
 * Throws a Failure if the clock is clearly wrong. Ids and signatures contain the time, and hosts without a
 * battery-backed clock start in 1970.
 */
function checkClock(): void {
  const now = Date.now();
  if (now >= Date.UTC(2026, 0)) return;
  throw new Failure(EXIT.general, "CLOCK_WRONG", `this host's clock is wrong: it shows ${rfc3339FromMs(now)}.`, {
    next: "Set it (timedatectl set-ntp true), then run the same command again.",
  });
}

/** Returns the key of the license root. Reuses an existing key file, such as one left by an interrupted run. */
function readOrCreateKey(path: string): RootKey {
  if (readPrivate(path, "the license key") !== undefined) return readRootKey(path);
  const key = createRootKey(createId("cust", nobleCrypto, Date.now()));
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  } catch (error) {
    throw new Failure(EXIT.general, "IO", `cannot create the folder of the license key: ${messageOf(error)}.`, {
      next: "Choose another --license-key. Nothing was changed.",
    });
  }
  writeNew(path, rootKeyText(key), 0o600, "the license key");
  return key;
}

async function createCluster(local: LocalAgent, key: RootKey, name: string): Promise<KnownCluster> {
  const now = Date.now();
  const customer_id = key.root.customer_id ?? createId("cust", nobleCrypto, now);
  const license = signLicense(key, {
    customer_id,
    license_id: createId("lic", nobleCrypto, now),
    replaces: [],
    issued_at: rfc3339FromMs(now),
    expires_at: NEVER_EXPIRES,
    max_nodes: NO_LIMIT,
    max_services: NO_LIMIT,
    features: [],
  });
  const license_root = { ...key.root, customer_id };
  const reply = await local.client.bootstrap({ license, license_root, name });
  return { ...clusterFrom(reply, name, local.url), license_root: license_root.public_key };
}

/**
 * Replaces the peer's cluster with a new one. The license and the peer are kept, and the old cluster's credentials lose
 * access.
 */
async function recreateCluster(
  { client, url }: LocalAgent,
  identity: ClusterIdentity,
  name: string,
): Promise<KnownCluster> {
  const { cluster_id, client_id, client_secret } = await client.initCluster({ force: true });
  if (client_secret === undefined) throw new Error("the agent founded a cluster without a secret");
  const { license } = await client.getLicense();
  const { peer_id, public_key, tls_fingerprint } = identity;
  const endpoints = [url.replace("https://", "")];
  return {
    cluster_id,
    customer_id: String(license.customer_id),
    client_id,
    client_secret,
    default_peer: peer_id,
    peers: [{ peer_id, name, endpoints, tls_fingerprint, public_key }],
  };
}

function save(path: string, cluster: KnownCluster): void {
  try {
    writeConfig(path, withCluster(readConfig(path), cluster, "make_current"));
  } catch (error) {
    throw new Failure(
      EXIT.configuration,
      "SECRET_NOT_SAVED",
      `the cluster is created, but its secret was not saved: ${messageOf(error)}`,
      {
        next: `${rescueSecret(clientSecretText(cluster))} To start again, correct the problem and run arctic init --force.`,
      },
    );
  }
}

function clientOf(cluster: KnownCluster, { url, tlsFingerprint }: LocalAgent) {
  return openClient({ endpoints: [url], trust: pinned(tlsFingerprint), auth: credentialsOf(cluster) });
}
