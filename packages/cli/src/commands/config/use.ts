import * as Args from "@oclif/core/args";
import { pickCluster } from "../../config/config.ts";
import { configPathOf, readConfig, writeConfig } from "../../config/config-file.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ConfigUse extends BaseCommand {
  static override summary = "Choose the current cluster.";
  static override examples = ["arctic config use production"];
  static override args = {
    cluster: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the cluster." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ConfigUse);
    const path = configPathOf(flags);
    const config = readConfig(path);
    const clusterId = pickCluster(config, args.cluster);
    writeConfig(path, { ...config, current_cluster: clusterId });
    this.print(flags, { current_cluster: clusterId }, () => `${clusterId} is now the current cluster.`);
  }
}
