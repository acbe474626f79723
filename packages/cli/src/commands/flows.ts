import { isMissing, mergeFlows } from "@arctic/client/portable";
import { readPortList } from "@arctic/core/access";
import * as Flags from "@oclif/core/flags";
import { sinceFlag, untilFlag } from "../flags/time-flag.ts";
import { EXIT, usageFailure, valueFrom } from "../host/failure.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { integerFlag } from "../oclif/read-flags.ts";
import { gatewaysToAsk, pollThrough } from "../traffic/gateways.ts";
import { flowsText } from "../traffic/view.ts";

export default class Flows extends ClusterCommand {
  static override summary = "Search the gateways' flow logs for connections.";
  static override description =
    "A gateway keeps a log only if its data plane has ARCTIC_FLOW_LOG=on. Each connection is listed once, the newest first. " +
    "The output ends with what each log covers. With --peer, only that gateway's log is searched. It waits 15 seconds for a " +
    "gateway, or as long as --timeout says. Exit code 6: some gateways could not be asked.";
  static override examples = [
    "arctic flows --to 192.168.2.10 --since 7d",
    "arctic flows --from laptop-1 --since yesterday --until yesterday",
    "arctic flows --to servers --ports ssh --json",
  ];
  static override flags = {
    from: Flags.string({
      helpValue: "CLIENTS",
      summary:
        "Addresses, CIDRs, devices, people, named servers, networks or groups of the clients, separated by commas.",
    }),
    to: Flags.string({ helpValue: "SERVERS", summary: "The servers, in the same forms as --from." }),
    ports: Flags.string({
      aliases: ["port"],
      helpValue: "PORTS",
      summary: "Protocols and the servers' ports, such as tcp/80,443, ssh or ping.",
    }),
    since: sinceFlag({
      helpValue: "TIME",
      summary: "Show only flows that were open at or after this time, such as 7d or yesterday.",
    }),
    until: untilFlag({ helpValue: "TIME", summary: "Show only flows that began up to this time." }),
    limit: integerFlag({ min: 1, max: 500, helpValue: "COUNT", summary: "Show at most this many flows. Default: 50." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Flows);
    const { since, until, limit = 50, timeout = 15 } = flags;
    if (since !== undefined && until !== undefined && since > until)
      throw usageFailure(`--until ${until} is before --since ${since}.`);
    const ports = flags.ports === undefined ? undefined : valueFrom("--ports", flags.ports, readPortList)?.join();
    const filter = { from: flags.from, to: flags.to, ports, since, until, limit };

    const { client } = await this.connect(flags);
    const poll = pollThrough(client, timeout * 1000, (gateway) => gateway.listFlows(filter));
    const view = mergeFlows(await poll(await gatewaysToAsk(client, flags.peer)), limit);
    this.print(flags, view, (paint) => flowsText(view, paint));
    if (view.gateways.some(isMissing)) process.exitCode = EXIT.partial;
  }
}
