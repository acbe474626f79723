import * as Flags from "@oclif/core/flags";
import { unlessForbidden } from "../../access/observe.ts";
import { composeFrom } from "../../compose/export.ts";
import { composeText } from "../../compose/format.ts";
import { readWholeCluster } from "../../history/configuration.ts";
import { writeNew } from "../../host/files.ts";
import { outputFormat } from "../../oclif/base-command.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class ComposeExport extends ClusterCommand {
  static override summary = "Write a compose file for the running cluster.";
  static override description =
    "arctic compose apply changes nothing with this file. It goes to stdout, or to a new file with --out. Anything that a compose file cannot express is listed on stderr.";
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
    const [cluster, clients] = await Promise.all([readWholeCluster(client), unlessForbidden(client.allCredentials())]);
    const leaveOut = (what: string) => say(oneLine(`Not in the file: ${what}.`));
    const value = composeFrom(cluster.peers, cluster.services, flags["license-file"], cluster.policy, leaveOut);
    for (const { name, approval } of cluster.access?.requires_approval ? cluster.services : [])
      if (approval === "missing") leaveOut(`that the service ${name} is not approved. Applying the file approves it`);
    if (cluster.access?.delegated_groups !== undefined)
      leaveOut("the sign-in's client secret and the enrolled devices. Applying the file leaves them alone");
    const others = clients?.filter(({ is_shared }) => !is_shared).map(({ name, client_id }) => name ?? client_id);
    if (others?.length !== 0)
      leaveOut(`the credentials${others ? ` ${others.join(", ")}` : ""}. A new cluster needs new ones`);
    const text = outputFormat(flags) === "json" ? `${JSON.stringify(value, null, 2)}\n` : composeText(value);
    if (flags.out === undefined) process.stdout.write(text);
    else writeNew(flags.out, text, 0o644, "the compose file");
  }
}
