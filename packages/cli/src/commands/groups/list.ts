import { shortNames } from "@arctic/controlplane";
import { groupsWithMembers } from "../../access/groups.ts";
import { observedState, readPolicy } from "../../access/observe.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { table } from "../../view/table.ts";

export default class GroupsList extends ClusterCommand {
  static override summary = "List the groups, with their members and rules.";
  static override description = "A group exists as long as it has a member, or a rule names it.";
  static override examples = ["arctic groups list"];

  async run(): Promise<void> {
    const { flags } = await this.parse(GroupsList);
    const { client } = await this.connect(flags);
    const groups = groupsWithMembers(observedState(await readPolicy(client)));
    this.print(flags, { groups }, () => {
      if (groups.length === 0) return "There are no groups. To create one, give a network or a device --group NAME.";
      return table<(typeof groups)[number]>(
        [
          { head: "name", cell: ({ name }) => name },
          {
            head: "members",
            cell: ({ members, is_delegated }) =>
              shortNames([...(is_delegated ? ["people who sign in"] : []), ...members]) || "none",
          },
          { head: "rules", cell: ({ rules }) => shortNames(rules) || "none" },
        ],
        groups,
      );
    });
  }
}
