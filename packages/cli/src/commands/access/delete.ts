import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { ruleText } from "../../access/view.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";

export default class AccessDelete extends PolicyCommand {
  static override summary = "Delete a rule.";
  static override description = "Open connections end within two seconds, unless another rule allows them.";
  static override examples = ["arctic access delete mesh --yes"];
  static override args = { rule: Args.string({ required: true, ignoreStdin: true, description: "Name of the rule." }) };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(AccessDelete);
    const { client } = await this.connect(flags);
    const rule = pickNamed("rule", await client.allRules(), args.rule);
    const question = `Delete the rule ${rule.name} (${ruleText(rule)})?`;
    if (!(await this.mayChange(client, [{ type: "rule", name: rule.name, value: null }], flags, { question }))) return;
    await this.watchDeviceFiles(client);
    await awaitRemoval(client.ifMatch(rule.etag).deleteRule(rule.name));
    this.print(flags, { deleted: rule.name }, () => `Deleted the rule ${rule.name}.`);
  }
}
