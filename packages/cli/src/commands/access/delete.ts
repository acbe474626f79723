import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { ruleText } from "../../access/view.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";

export default class AccessDelete extends ClusterCommand {
  static override summary = "Delete a rule.";
  static override description = "Open connections end within two seconds, unless another rule allows them.";
  static override examples = ["arctic access delete mesh --yes"];
  static override args = { rule: Args.string({ required: true, ignoreStdin: true, description: "Name of the rule." }) };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(AccessDelete);
    const { client } = await this.connect(flags);
    const rule = pickNamed("rule", await client.allRules(), args.rule);
    await confirm(`Delete the rule ${rule.name} (${ruleText(rule)})?`, flags);
    await this.watchDeviceFiles(client);
    await awaitRemoval(client.ifMatch(rule.etag).deleteRule(rule.name));
    this.print(flags, { deleted: rule.name }, () => `Deleted the rule ${rule.name}.`);
  }
}
