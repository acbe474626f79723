import { commandText } from "@arctic/core/faults";
import * as Flags from "@oclif/core/flags";
import { formatCompose } from "../../compose/format.ts";
import { readComposeText } from "../../compose/read.ts";
import { composePath, fileArgs, fileFlag } from "../../flags/compose-flags.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { overwrite } from "../../host/files.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ComposeFmt extends BaseCommand {
  static override summary = "Format a compose file.";
  static override description =
    "Sorts fields and normalises whitespace; comments and values are preserved. The result goes to stdout, or into the file with --write. With " +
    "--check nothing is written, and the exit code is 1 if the file is not formatted.";
  static override examples = ["arctic compose fmt cluster.yaml", "arctic compose fmt cluster.yaml --write"];
  static override args = fileArgs;
  static override flags = {
    file: fileFlag,
    write: Flags.boolean({ char: "w", summary: "Change the file.", exclusive: ["check"] }),
    check: Flags.boolean({ summary: "Only check whether the file is formatted." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ComposeFmt);
    const path = composePath(args, flags);
    const text = readComposeText(path);
    const formatted = formatCompose(text, path);
    const isFormatted = formatted === text;
    if (flags.check && !isFormatted) {
      throw new Failure(EXIT.general, "NOT_FORMATTED", `${path} is not formatted.`, {
        next: `Run ${commandText(["arctic", "compose", "fmt", "-f", path, "--write"])}`,
      });
    }
    if (!flags.check && (!flags.write || path === "-")) {
      process.stdout.write(formatted);
      return;
    }
    if (flags.write && !isFormatted) overwrite(path, formatted, "the compose file");
    this.print(flags, { file: path, changed: flags.write && !isFormatted }, () =>
      isFormatted ? `${path} is formatted already.` : `${path} is now formatted.`,
    );
  }
}
