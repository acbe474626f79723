import * as Flags from "@oclif/core/flags";
import { formatCompose } from "../../compose/format.ts";
import { fileFlag } from "../../flags/compose-flags.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { overwrite, readText } from "../../host/files.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ComposeFmt extends BaseCommand {
  static override summary = "Format a compose file.";
  static override description =
    "Orders fields and sets spaces; comments and values stay. The result goes to stdout, or into the file with --write. With " +
    "--check nothing is written, and the exit code is 1 if the file is not formatted.";
  static override examples = ["arctic compose fmt -f cluster.yaml", "arctic compose fmt -f cluster.yaml --write"];
  static override flags = {
    file: fileFlag,
    write: Flags.boolean({ char: "w", summary: "Change the file.", exclusive: ["check"] }),
    check: Flags.boolean({ summary: "Only check whether the file is formatted." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(ComposeFmt);
    const text = readText(flags.file, "the compose file");
    const formatted = formatCompose(text, flags.file);
    const isFormatted = formatted === text;
    if (flags.check && !isFormatted) {
      throw new Failure(EXIT.general, "NOT_FORMATTED", `${flags.file} is not formatted.`, {
        next: `Run arctic compose fmt -f ${flags.file} --write`,
      });
    }
    if (!flags.check && !flags.write) {
      process.stdout.write(formatted);
      return;
    }
    if (flags.write && !isFormatted) overwrite(flags.file, formatted, "the compose file");
    this.print(flags, { file: flags.file, changed: flags.write && !isFormatted }, () =>
      isFormatted ? `${flags.file} is formatted already.` : `${flags.file} is now formatted.`,
    );
  }
}
