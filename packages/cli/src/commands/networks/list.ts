import { networksTable } from "../../access/view.ts";
import { watch, watchFlags } from "../../flags/watch-flags.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class NetworksList extends ClusterCommand {
  static override summary = "List the networks of the cluster.";
  static override description =
    "The state says whether the paths between the network and other sites work. If no rule uses such a path, it is `-`, or `local` at its own gateway.";
  static override examples = ["arctic networks list"];
  static override flags = watchFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(NetworksList);
    const { client } = await this.connect(flags);
    await watch(flags, async () => {
      const [peers, networks] = await Promise.all([client.allPeers(), client.allNetworks()]);
      this.print(flags, { networks }, (paint) => networksTable(networks, peers, paint));
    });
  }
}
