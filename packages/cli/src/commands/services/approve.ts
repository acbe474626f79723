import type { Service } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { warnOfOutdated } from "../../access/view.ts";
import { usageFailure } from "../../host/failure.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickService } from "../../session/pick.ts";
import { say } from "../../view/output.ts";
import { type NameById, namesOf } from "../../view/services.ts";
import { table } from "../../view/table.ts";

export default class ServicesApprove extends ClusterCommand {
  static override summary = "Approve services that a host has created or widened by itself.";
  static override description =
    "An exit carries only what an operator has approved: a service's target, routes and flags. A service that an operator creates or changes " +
    "is approved at once. A cluster created before 0.3 carries every service until --all has listed and approved the existing ones.";
  static override examples = ["arctic services approve web", "arctic services approve --all"];
  static override args = {
    service: Args.string({ ignoreStdin: true, description: "Name or id of the service." }),
  };
  static override flags = {
    all: Flags.boolean({ summary: "Approve every service that lacks an approval, and require approvals from now on." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ServicesApprove);
    if ((args.service === undefined) !== (flags.all === true)) throw usageFailure("specify one service, or add --all.");
    const { client } = await this.connect(flags);
    const [peers, all, access] = await Promise.all([client.allPeers(), client.allServices(), client.getAccess()]);
    const named = args.service === undefined ? all : [pickService(all, args.service)];
    const services = named.filter(({ approval }) => approval !== "approved");
    if (services.length > 0) {
      say(termsTable(services, namesOf(peers)));
      await confirm(`Approve ${services.length === 1 ? "this service" : `these ${services.length} services`}?`, flags);
    }
    for (const service of services) await client.approveService(service);
    const isBeginning = flags.all === true && !access.requires_approval;
    if (isBeginning) await client.requireApproval();
    await warnOfOutdated(client);
    const result = {
      approved: services.map(({ id }) => id),
      requires_approval: isBeginning || access.requires_approval,
    };
    const done =
      services.length === 0 ? "No service lacks an approval." : `Approved ${countText(services.length, "service")}.`;
    this.print(flags, result, () => (isBeginning ? `${done} From now on, exits carry only approved services.` : done));
  }
}

/** Returns a table of all the settings that an approval covers. */
function termsTable(services: readonly Service[], names: NameById): string {
  const addressOf = ({ requires_interface, desired_ipv4_cidr = "DHCP", desired_ipv6_cidr = "" }: Service) =>
    requires_interface ? `${desired_ipv4_cidr} ${desired_ipv6_cidr}`.trim().concat(" → any") : "";
  return table<Service>(
    [
      { head: "name", cell: ({ name }) => name },
      { head: "source", cell: ({ source_peer_id }) => names.get(source_peer_id) ?? source_peer_id },
      { head: "target", cell: ({ target_peer_id }) => names.get(target_peer_id) ?? target_peer_id },
      { head: "own address", cell: addressOf },
      { head: "transparent", cell: ({ fully_transparent }) => (fully_transparent ? "yes" : "") },
      { head: "ports", cell: ({ follows_rules }) => (follows_rules ? "by the rules" : "all") },
      {
        head: "routes",
        cell: ({ routes }) => routes.map((one) => `${one.source_cidr ?? "any"} → ${one.dest_cidr ?? "any"}`).join(", "),
      },
    ],
    services,
  );
}
