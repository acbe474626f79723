import * as Flags from "@oclif/core/flags";
import { observeAccess } from "../../compose/access-plan.ts";
import { composeFrom } from "../../compose/export.ts";
import { composeText } from "../../compose/format.ts";
import { writeNew } from "../../host/files.ts";
import { outputFormat } from "../../oclif/base-command.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class ComposeExport extends ClusterCommand {
  static override summary = "Write a compose file for the running cluster.";
  static override description =
    "arctic compose apply changes nothing with this file. It goes to stdout, or to a new file with --out.";
  static override examples = [
    "arctic compose export > cluster.yaml",
    "arctic compose export --license-file license.json --out cluster.yaml",
  ];
  static override flags = {
    out: Flags.string({
      char: "f",
      aliases: ["file"],
      helpValue: "FILE",
      summary: "File to create. --file is the same. Default: stdout.",
    }),
    "license-file": Flags.string({ helpValue: "FILE", summary: "Path of the license to put into the file." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(ComposeExport);
    const { client } = await this.connect(flags);
    const [peers, services] = await Promise.all([client.allPeers(), client.allServices()]);
    const value = composeFrom(peers, services, flags["license-file"], await observeAccess(client));
    const text = outputFormat(flags) === "json" ? `${JSON.stringify(value, null, 2)}\n` : composeText(value);
    if (flags.out === undefined) process.stdout.write(text);
    else writeNew(flags.out, text, 0o644, "the compose file");
  }
}
