import { inputOfRule } from "@arctic/client";
import { withExplicitRemovals } from "@arctic/client/internal";
import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { ruleFieldsFrom, ruleFlags } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { ruleText, warnOfOutdated, warnOfProblems } from "../../access/view.ts";
import { usageFailure } from "../../host/failure.ts";
import { withShortNames } from "../../names/input.ts";
import { withPeopleSelected } from "../../sign-in/pick-person.ts";

export default class AccessUpdate extends PolicyCommand {
  static override summary = "Change a rule.";
  static override description =
    "Each flag replaces the whole list. Open connections end if no rule allows them any more.";
  static override examples = ["arctic access update web --ports tcp/443,tcp/8443"];
  static override args = { rule: Args.string({ required: true, ignoreStdin: true, description: "Name of the rule." }) };
  static override flags = { ...ruleFlags(false), ...dryRunFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(AccessUpdate);
    const fields = ruleFieldsFrom(await withPeopleSelected(flags, () => this.connect(flags)));
    if (Object.keys(fields).length === 0)
      throw usageFailure(
        "there is nothing to change.",
        "Add --from, --to, --except, --ports, --proxy, --no-proxy, --expires or --description.",
      );
    const { client } = await this.connect(flags);
    const before = pickNamed("rule", await client.allRules(), args.rule);
    const { name, etag } = before;
    const input = withExplicitRemovals("rule", before, {
      ...inputOfRule(before),
      ...(await withShortNames(client, fields)),
    });
    if (!(await this.mayChange(client, [{ type: "rule", name, value: input }], flags))) return;
    await this.watchDeviceFiles(client);
    const rule = await client.ifMatch(etag).putRule(name, input);
    await warnOfOutdated(client);
    warnOfProblems([rule]);
    this.print(flags, rule, () => `The rule ${name} allows ${ruleText(rule)}.`);
  }
}
