import { freeName, nameFlag, nameFrom, ruleFieldsFrom, ruleFlags } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { ruleText, warnOfOutdated, warnOfProblems } from "../../access/view.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { withShortNames } from "../../names/input.ts";
import { withPeopleSelected } from "../../sign-in/pick-person.ts";

export default class AccessAllow extends PolicyCommand {
  static override summary = "Allow connections from some networks to others.";
  static override description =
    "Replies are allowed automatically. Rules only allow, so their order does not matter. `all` is every network, including those added later, " +
    "except the internet. A rule reaches a gateway itself only if it names the gateway, or exactly one of its addresses.";
  static override examples = [
    "arctic access allow --name web --from branches --to hq --ports tcp/80,443,dns,ping",
    "arctic access allow --name office --from north --to hq --except accounting",
    "arctic access allow --name login --from hq --to north.gateway --ports ssh",
    "arctic access allow --name mesh --from all --to all",
    "arctic access allow --name telnet --from branches --to hq --ports tcp/23 --no-proxy",
    "arctic access allow --name repair --from vendor --to hq --ports ssh --expires 8h",
  ];
  static override flags = {
    name: nameFlag({
      helpValue: "NAME",
      summary: "Name of the rule. Default: SOURCE-to-DESTINATION, such as branches-to-hq.",
    }),
    ...ruleFlags(true),
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(AccessAllow);
    const given = { from: [], to: [], ...ruleFieldsFrom(await withPeopleSelected(flags, () => this.connect(flags))) };
    // An empty variable in a script must not create a wider rule.
    if (given.except?.length === 0)
      throw usageFailure("--except is empty.", "Name what to leave out, or omit the flag.");
    const { client } = await this.connect(flags);
    const input = await withShortNames(client, given);
    const rules = await client.allRules();
    const same = rules.find((one) => ruleText(one) === ruleText(input) && one.name === (flags.name ?? one.name));
    const name =
      flags.name ??
      same?.name ??
      freeName(nameFrom(`${input.from[0]}-to-${input.to[0]}`.replaceAll(/-[0-9a-f]{24}\.person/g, "")), rules);
    const other = rules.find((one) => one.name === name && one !== same);
    if (other !== undefined)
      throw new Failure(EXIT.general, "ALREADY_EXISTS", `the rule ${name} exists already: ${ruleText(other)}.`, {
        next: `Choose another --name, or change it with arctic access update ${name}.`,
      });
    if (!(await this.mayChange(client, [{ type: "rule", name, value: input }], flags))) return;
    await this.watchDeviceFiles(client);
    const isDone =
      same !== undefined &&
      input.opens_gateways === undefined &&
      (flags.description === undefined || same.description === input.description);
    const rule = isDone ? same : await (same ? client.ifMatch(same.etag) : client.ifNew()).putRule(name, input);
    await warnOfOutdated(client);
    warnOfProblems([rule]);
    this.print(flags, rule, () => `The rule ${name} allows ${ruleText(rule)}.`);
  }
}
