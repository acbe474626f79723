import { TEMPLATE } from "../../compose/template.ts";
import { fileFlag } from "../../flags/compose-flags.ts";
import { writeNew } from "../../host/files.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ComposeInit extends BaseCommand {
  static override summary = "Create an example compose file.";
  static override description = "It never replaces an existing file.";
  static override examples = ["arctic compose init", "arctic compose init -f lab.yaml"];
  static override flags = { file: fileFlag };

  async run(): Promise<void> {
    const { flags } = await this.parse(ComposeInit);
    writeNew(flags.file, TEMPLATE, 0o644, "the compose file");
    this.print(
      flags,
      { file: flags.file },
      () => `Created ${flags.file}. Edit it, then run: arctic compose apply -f ${flags.file} --save-config`,
    );
  }
}
