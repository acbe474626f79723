import * as Flags from "@oclif/core/flags";
import { stringify } from "yaml";
import { hideSecrets } from "../../config/config.ts";
import { configPathOf, readConfig } from "../../config/config-file.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ConfigView extends BaseCommand {
  static override summary = "Show the configuration.";
  static override examples = ["arctic config view", "arctic config view --show-secrets"];
  static override flags = { "show-secrets": Flags.boolean({ summary: "Show the secrets of the credentials." }) };

  async run(): Promise<void> {
    const { flags } = await this.parse(ConfigView);
    const config = readConfig(configPathOf(flags));
    const shown = flags["show-secrets"] ? config : hideSecrets(config);
    this.print(flags, shown, () => stringify(shown, { lineWidth: 0 }).trimEnd());
  }
}
