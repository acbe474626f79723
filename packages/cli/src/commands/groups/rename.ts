import { accessIn, changesOf, diff, selectorsIn, withGroupRenamed } from "@arctic/controlplane";
import { ALL, readName, SIGNING_IN_GROUP } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { groupsWithMembers } from "../../access/groups.ts";
import { observedState, readPolicy } from "../../access/observe.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { warn } from "../../devices/warnings.ts";
import { renameFlags } from "../../history/undo.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { argReadBy } from "../../oclif/read-flags.ts";

export default class GroupsRename extends PolicyCommand {
  static override summary = "Rename a group.";
  static override description =
    "Its networks, devices and rules follow in one transaction, so their connections stay open.";
  static override examples = ["arctic groups rename contractors partners"];
  static override args = {
    group: Args.string({ required: true, ignoreStdin: true, description: "Name of the group." }),
    name: argReadBy("the new name", readName)({ required: true, ignoreStdin: true, description: "Its new name." }),
  };
  static override flags = { ...renameFlags, ...dryRunFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(GroupsRename);
    const { name } = args;
    const { client } = await this.connect(flags);
    const present = observedState(await readPolicy(client));
    const groups = groupsWithMembers(present);
    const former = pickNamed("group", groups, args.group).name;
    const taken = [
      SIGNING_IN_GROUP,
      ALL,
      ...groups.map((group) => group.name),
      ...present.subjects.flatMap(selectorsIn),
    ];
    if (taken.includes(name) || accessIn(present).select(name).addresses.length > 0)
      throw new Failure(EXIT.general, "ALREADY_EXISTS", `the name ${name} is in use.`, {
        next: "Choose another name. Nothing was changed.",
      });
    const changes = changesOf(diff(present, withGroupRenamed(present, former, name)));
    if (present.delegatedGroups?.includes(former))
      warn(["people get the new group only at their next renewal or sign-in."]);
    if (!(await this.mayChange(client, changes, flags))) return;
    await client.applyChanges(changes, { undo: flags.undo });
    this.print(flags, { renamed: former, name }, () => `The group ${former} is now ${name}.`);
  }
}
