import { BaseCommand } from "../oclif/base-command.ts";

export default class Version extends BaseCommand {
  static override summary = "Show the versions of arctic and Node.";
  static override examples = ["arctic version", "arctic version --json"];

  async run(): Promise<void> {
    const { flags } = await this.parse(Version);
    const value = {
      arctic: this.config.version,
      node: process.versions.node,
      platform: `${process.platform}-${process.arch}`,
    };
    this.print(flags, value, () => `arctic ${value.arctic} (node ${value.node}, ${value.platform})`);
  }
}
