import * as Args from "@oclif/core/args";
import { SCRIPTS, SHELLS } from "../completion/scripts.ts";
import { BaseCommand } from "../oclif/base-command.ts";

export default class Autocomplete extends BaseCommand {
  static override summary = "Print the completion script for a shell.";
  static override description =
    "Load it in your shell's startup file. It completes commands, flags, and the names of peers and services. Those names " +
    "come from a cache, which arctic peers list, arctic services list and arctic cache refresh update.";
  static override examples = [
    `echo 'eval "$(arctic autocomplete bash)"' >> ~/.bashrc`,
    `echo 'eval "$(arctic autocomplete zsh)"' >> ~/.zshrc`,
    "arctic autocomplete fish > ~/.config/fish/completions/arctic.fish",
  ];
  static override args = {
    shell: Args.option({ options: SHELLS })({
      required: true,
      ignoreStdin: true,
      description: "The shell: bash, zsh or fish.",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(Autocomplete);
    const { shell } = args;
    this.print(flags, { shell, script: SCRIPTS[shell] }, () => SCRIPTS[shell].trimEnd());
  }
}
