import { ApiError, type Client, ConnectionError, upgradedClientId } from "@arctic/client";
import { type ClusterId, founderOf } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import { currentCluster, type KnownCluster, type KnownPeer, withCluster, withoutCluster } from "../../config/config.ts";
import { configPathOf, readConfig, requireWritable, writeConfig } from "../../config/config-file.ts";
import { configFailure, EXIT } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { openClient, pinned } from "../../session/clients.ts";
import { timeoutMsOf } from "../../session/session.ts";
import { type Survey, surveyCluster } from "../../stored/upgrade-survey.ts";
import { table } from "../../view/table.ts";

interface Outcome {
  readonly peer: string;
  readonly state: "upgraded" | "upgraded before" | "stays revoked" | "not reached" | "refused";
  readonly reason: string;
  /** The cluster of the peer after the upgrade. */
  readonly cluster_id?: ClusterId;
}

export default class ClusterUpgrade extends ClusterCommand {
  static override summary = "Upgrade a cluster that was created with version 0.1.";
  static override description =
    "Run it once, after all agents are upgraded. Since version 0.2, operators sign each decision. This command confirms the " +
    "peers, credentials and revocations that the agents know from 0.1. It finds peers that the configuration lacks, and sends " +
    "your secret to each peer. Traffic continues meanwhile. If a peer was not reached, run it again.";
  static override examples = ["arctic cluster upgrade"];

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterUpgrade);
    const path = configPathOf(flags);
    const config = readConfig(path);
    const cluster = currentCluster(config);
    if (cluster === undefined)
      throw configFailure(`${path} has no current cluster.`, "Choose one: arctic config use CLUSTER");
    requireWritable(path);
    const timeoutMs = timeoutMsOf(flags, config);
    const connect = ({ endpoints, tls_fingerprint }: KnownPeer) =>
      openClient({ endpoints, trust: pinned(tls_fingerprint), timeoutMs });
    const survey = await surveyCluster(cluster.peers, (peer) => connect(peer).surveyUpgrade(oldClient(cluster)));
    const client_id = upgradedClientId(oldClient(cluster));
    const foreign = survey.clusters.find((id) => founderOf(id) !== client_id);
    const outcomes: Outcome[] = [];
    for (const peer of survey.members) outcomes.push(await upgrade(connect(peer), peer, { cluster, survey, foreign }));
    for (const { name, peer_id, ended = "" } of survey.ended)
      outcomes.push({ peer: name || peer_id, state: "stays revoked", reason: ended });
    // An earlier run may have upgraded the peers and stopped before it wrote the configuration.
    const cluster_id = outcomes
      .map((outcome) => outcome.cluster_id)
      .find((id) => id !== undefined && founderOf(id) === client_id);
    if (cluster_id !== undefined) {
      const { default_peer, ...rest } = cluster;
      const isKept = survey.members.some(({ peer_id }) => peer_id === default_peer);
      const next = { ...(isKept ? cluster : rest), client_id, cluster_id, peers: survey.members };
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
    if (outcomes.some(({ state }) => state === "not reached" || state === "refused")) process.exitCode = EXIT.general;
  }
}

interface Upgrade {
  readonly cluster: KnownCluster;
  readonly survey: Survey;
  /** The cluster into which a different credential has already upgraded peers. */
  readonly foreign: ClusterId | undefined;
}

async function upgrade(client: Client, { name }: KnownPeer, { cluster, survey, foreign }: Upgrade): Promise<Outcome> {
  try {
    const { cluster_id: before } = await client.getIdentity();
    if (survey.clusters.includes(before))
      return { peer: name, state: "upgraded before", reason: "", cluster_id: before };
    if (foreign !== undefined)
      return {
        peer: name,
        state: "refused",
        reason: `${founderOf(foreign)} began the upgrade: finish it with that credential`,
      };
    const members = survey.members.map(({ peer_id }) => peer_id);
    const state = await client.upgradeCluster(oldClient(cluster), members, survey.ended).then(
      () => "upgraded" as const,
      (error: unknown) => {
        if (error instanceof ApiError && error.code === "CONFLICT") return "upgraded before" as const;
        throw error;
      },
    );
    const { cluster_id } = await client.getIdentity();
    return { peer: name, state, reason: "", cluster_id };
  } catch (error) {
    return {
      peer: name,
      state: error instanceof ConnectionError ? "not reached" : "refused",
      reason: messageOf(error),
    };
  }
}

function oldClient({ client_id, client_secret, customer_id }: KnownCluster) {
  return { clientId: client_id, clientSecret: client_secret, customerId: customer_id };
}
