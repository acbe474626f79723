import { ApiError, ConnectionError, upgradedClientId } from "@arctic/agent/client";
import { type ClusterId, founderOf } from "@arctic/core";
import { currentCluster, type KnownCluster, type KnownPeer, withCluster, withoutCluster } from "../../config/config.ts";
import { configPathOf, readConfig, requireWritable, writeConfig } from "../../config/config-file.ts";
import { configFailure, EXIT, messageOf } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { openClient, pinned } from "../../session/clients.ts";
import { timeoutMsOf } from "../../session/session.ts";
import { table } from "../../view/table.ts";

interface Outcome {
  readonly peer: string;
  readonly state: "upgraded" | "upgraded before" | "not reached" | "refused";
  readonly reason: string;
  /** The cluster of the peer after the upgrade. */
  readonly cluster_id?: ClusterId;
}

export default class ClusterUpgrade extends ClusterCommand {
  static override summary = "Upgrade a cluster that was created with version 0.1.";
  static override description =
    "Run it once, after all agents are upgraded. Since version 0.2, operators sign the list of members. This command signs it " +
    "for all configured peers. Traffic continues meanwhile. If a peer was not reached, run it again.";
  static override examples = ["arctic cluster upgrade"];

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterUpgrade);
    const path = configPathOf(flags);
    const config = readConfig(path);
    const cluster = currentCluster(config);
    if (cluster === undefined)
      throw configFailure(`${path} has no current cluster.`, "Choose one: arctic config use CLUSTER");
    requireWritable(path);
    const outcomes: Outcome[] = [];
    for (const peer of cluster.peers) outcomes.push(await upgrade(cluster, peer, timeoutMsOf(flags, config)));
    const client_id = upgradedClientId(oldClient(cluster));
    // An earlier run may have upgraded the peers and stopped before it wrote the configuration.
    const cluster_id = outcomes
      .map((outcome) => outcome.cluster_id)
      .find((id) => id !== undefined && founderOf(id) === client_id);
    if (cluster_id !== undefined) {
      const next = { ...cluster, client_id, cluster_id };
      writeConfig(path, withCluster(withoutCluster(readConfig(path), cluster.cluster_id), next, "make_current"));
    }
    this.print(flags, { peers: outcomes }, () =>
      table(
        [
          { head: "peer", cell: ({ peer }) => peer },
          { head: "outcome", cell: ({ state }) => state },
          { head: "reason", cell: ({ reason }) => reason },
        ],
        outcomes,
      ),
    );
    if (!outcomes.every(({ state }) => state.startsWith("upgraded"))) process.exitCode = EXIT.general;
  }
}

async function upgrade(cluster: KnownCluster, peer: KnownPeer, timeoutMs: number): Promise<Outcome> {
  const trust = pinned(peer.tls_fingerprint);
  const client = openClient({ endpoints: peer.endpoints, trust, timeoutMs });
  const members = cluster.peers.map(({ peer_id }) => peer_id);
  try {
    const state = await client.upgradeCluster(oldClient(cluster), members).then(
      () => "upgraded" as const,
      (error: unknown) => {
        if (error instanceof ApiError && error.code === "CONFLICT") return "upgraded before" as const;
        throw error;
      },
    );
    const { cluster_id } = await client.getIdentity();
    return { peer: peer.name, state, reason: "", cluster_id };
  } catch (error) {
    const reason = messageOf(error);
    return { peer: peer.name, state: error instanceof ConnectionError ? "not reached" : "refused", reason };
  }
}

function oldClient({ client_id, client_secret, customer_id }: KnownCluster) {
  return { clientId: client_id, clientSecret: client_secret, customerId: customer_id };
}
