import { conflictLines } from "../../access/conflicts.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class ConflictsList extends ClusterCommand {
  static override summary = "List the changes that were discarded for another operator's change.";
  static override description =
    "If operators change the same device, rule, network or approval without seeing each other's change, one version is kept. " +
    "A deletion or a new key wins over an edit. Otherwise the later change wins.";
  static override examples = ["arctic conflicts list"];

  async run(): Promise<void> {
    const { flags } = await this.parse(ConflictsList);
    const { client } = await this.connect(flags);
    const conflicts = await client.allConflicts();
    this.print(flags, { conflicts }, () => conflicts.flatMap(conflictLines).join("\n") || "No conflicts.");
  }
}
