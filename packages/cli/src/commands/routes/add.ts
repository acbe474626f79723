import * as Flags from "@oclif/core/flags";
import { sayRouteEffects } from "../../access/preview.ts";
import { routeFlags, routeFrom } from "../../flags/route-flags.ts";
import { undoFlags } from "../../history/undo.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickService } from "../../session/pick.ts";

export default class RoutesAdd extends ClusterCommand {
  static override summary = "Add a route to a service.";
  static override description =
    "The service carries traffic from the source network to the destination network. Give one of them or both.";
  static override examples = [
    "arctic routes add --service lan --dest-cidr 10.1.0.0/16",
    "arctic routes add --service lan --source-cidr 10.0.0.0/24 --dest-cidr 10.2.0.0/16 --priority 10",
  ];
  static override flags = {
    service: Flags.string({ required: true, helpValue: "SERVICE", summary: "Name or id of the service." }),
    ...routeFlags,
    ...undoFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(RoutesAdd);
    const route = routeFrom({
      priority: flags.priority ?? 0,
      weight: flags.weight,
      source_cidr: flags["source-cidr"],
      dest_cidr: flags["dest-cidr"],
    });
    const { client } = await this.connect(flags);
    const service = pickService(await client.allServices(), flags.service);
    await sayRouteEffects(client, service, [...service.routes, route]);
    const added = await client.addRoutes(service.id, { routes: [route] }, { undo: flags.undo });
    this.print(flags, added, () => `Added route ${added.route_ids.join(", ")} to ${service.name}.`);
  }
}
