import * as Args from "@oclif/core/args";
import { pickCluster, withoutCluster } from "../../config/config.ts";
import { configPathOf, readConfig, writeConfig } from "../../config/config-file.ts";
import { confirm } from "../../host/prompt.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ConfigDeleteCluster extends BaseCommand {
  static override summary = "Remove a cluster and its secret from the configuration.";
  static override description = "The cluster itself does not change.";
  static override examples = ["arctic config delete-cluster test --yes"];
  static override args = {
    cluster: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the cluster." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ConfigDeleteCluster);
    const path = configPathOf(flags);
    const config = readConfig(path);
    const clusterId = pickCluster(config, args.cluster);
    await confirm(`Remove ${clusterId} and its client secret from the configuration?`, flags);
    writeConfig(path, withoutCluster(config, clusterId));
    this.print(flags, { deleted: clusterId }, () => `${clusterId} is removed from the configuration.`);
  }
}
