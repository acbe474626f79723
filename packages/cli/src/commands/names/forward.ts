import { valueOfDomain } from "@arctic/client";
import { readDnsName, readForwarder, withoutClusterDomain } from "@arctic/core/internal";
import * as Flags from "@oclif/core/flags";
import { descriptionFlag, descriptionFrom, listFlag, listFrom } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { usageFailure } from "../../host/failure.ts";
import { readNamesState, reportResolvers } from "../../names/state.ts";
import { forwardingText } from "../../names/view.ts";
import { argReadBy } from "../../oclif/read-flags.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class NamesForward extends PolicyCommand {
  static override summary = "Let DNS servers in your networks answer for a domain.";
  static override description =
    "Every gateway forwards the domain and its subdomains to these servers. This needs no rule, and opens only DNS from the gateways " +
    "to the servers. Run the command again to change the domain: --to replaces the whole list, and other settings stay.";
  static override examples = [
    "arctic names forward corp.example --to 10.1.0.5",
    "arctic names forward corp.example --to dc1,dc2 --reverse",
  ];
  static override args = {
    name: argReadBy("the domain", readDnsName)({ required: true, ignoreStdin: true, description: "The domain." }),
  };
  static override flags = {
    to: listFlag(
      "SERVERS",
      "The DNS servers: addresses inside networks, or named servers. With all, the gateways answer with the cluster's own names.",
    ),
    reverse: Flags.boolean({
      allowNo: true,
      summary: "The servers also answer for the reverse zones of the cluster's networks.",
    }),
    description: descriptionFlag,
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NamesForward);
    const { name } = args;
    const given = flags.to && listFrom("--to", flags.to, readForwarder);
    const { client } = await this.connect(flags);
    const state = await readNamesState(client);
    const before = state.domains.find((one) => one.name === name);
    const to = given?.map((target) => withoutClusterDomain(target, state.clusterDomain.domain)) ?? before?.to ?? [];
    if (to.length === 0)
      throw usageFailure(`the domain ${name} needs a DNS server.`, "Add its address, such as --to 10.1.0.5.");
    const reverse = flags.reverse ?? before?.reverse;
    const input = valueOfDomain({ ...before, to, reverse, ...descriptionFrom(flags.description) });
    if (!(await this.mayChange(client, [{ type: "domain", name, value: input }], flags))) return;
    await this.watchDeviceFiles(client, state.devices);
    const domain = await (before === undefined ? client.ifNew() : client.ifMatch(before.etag)).putDomain(name, input);
    this.print(flags, domain, () => `The gateways forward ${name} ${forwardingText(domain)}.`);
    await reportResolvers(client, state);
    if (domain.problem !== undefined) say(oneLine(`Warning: the domain ${name}: ${domain.problem}`));
  }
}
