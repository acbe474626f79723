import { conflictLines } from "../../access/conflicts.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class ConflictsList extends ClusterCommand {
  static override summary = "List the changes that were discarded for another operator's change.";
  static override description =
    "If operators edit the same item without seeing each other's change, their edits of different fields are merged. " +
    "If they edit the same field, one version is kept. A deletion or a new key wins over an edit.";
  static override examples = ["arctic conflicts list"];

  async run(): Promise<void> {
    const { flags } = await this.parse(ConflictsList);
    const { client } = await this.connect(flags);
    const conflicts = await client.allConflicts();
    this.print(flags, { conflicts }, () => conflicts.flatMap(conflictLines).join("\n") || "No conflicts.");
  }
}
