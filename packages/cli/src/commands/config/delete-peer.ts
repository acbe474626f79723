import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { pickCluster, withoutPeer } from "../../config/config.ts";
import { configPathOf, readConfig, writeConfig } from "../../config/config-file.ts";
import { configFailure } from "../../host/failure.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ConfigDeletePeer extends BaseCommand {
  static override summary = "Remove a peer from the configuration.";
  static override description =
    "The cluster itself does not change. To remove a peer from the cluster, use arctic peers delete.";
  static override examples = ["arctic config delete-peer gamma"];
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the peer." }),
  };
  static override flags = {
    cluster: Flags.string({ helpValue: "CLUSTER", summary: "Name or id of the cluster. Default: the current one." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ConfigDeletePeer);
    const path = configPathOf(flags);
    const config = readConfig(path);
    const clusterId = flags.cluster === undefined ? config.current_cluster : pickCluster(config, flags.cluster);
    const cluster = clusterId === undefined ? undefined : config.clusters[clusterId];
    if (clusterId === undefined || cluster === undefined) {
      throw configFailure("there is no current cluster.", "Add --cluster CLUSTER.");
    }
    const found = cluster.peers.filter((peer) => peer.peer_id === args.peer || peer.name === args.peer);
    const [peer] = found;
    if (peer === undefined || found.length > 1) {
      throw configFailure(
        `${clusterId} has ${found.length === 0 ? "no configured peer" : `${found.length} configured peers`} "${args.peer}".`,
        `Configured peers: ${cluster.peers.map(({ name, peer_id }) => `${name} (${peer_id})`).join(", ")}`,
      );
    }
    writeConfig(path, { ...config, clusters: { ...config.clusters, [clusterId]: withoutPeer(cluster, peer.peer_id) } });
    this.print(
      flags,
      { deleted: peer.peer_id },
      () => `${peer.name} (${peer.peer_id}) is removed from the configuration.`,
    );
  }
}
