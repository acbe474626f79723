import { watch, watchFlags } from "../../flags/watch-flags.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { statusText } from "../../view/status.ts";

export default class ClusterStatus extends ClusterCommand {
  static override summary = "Show the state of the cluster, as one peer sees it.";
  static override examples = [
    "arctic cluster status",
    "arctic cluster status --watch",
    "arctic cluster status --peer beta --json",
  ];
  static override flags = { ...watchFlags };

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterStatus);
    const { client } = await this.connect(flags);
    await watch(flags, async () => {
      const status = await client.getStatus();
      this.print(flags, status, (paint) => statusText(status, Date.now(), paint));
    });
  }
}
