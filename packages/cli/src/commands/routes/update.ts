import * as Flags from "@oclif/core/flags";
import { sayRouteEffects } from "../../access/preview.ts";
import { routeFlags, routeFrom } from "../../flags/route-flags.ts";
import { undoFlags } from "../../history/undo.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { integerFlag } from "../../oclif/read-flags.ts";
import { pickRoute, pickService } from "../../session/pick.ts";
import { routesTable } from "../../view/services.ts";

export default class RoutesUpdate extends ClusterCommand {
  static override summary = "Change a route of a service.";
  static override description = "Fields that you do not give stay as they are. Use `any` to remove a network.";
  static override examples = [
    "arctic routes update --service lan --route 2 --dest-cidr 10.2.0.0/16",
    "arctic routes update --service lan --route 2 --source-cidr any",
  ];
  static override flags = {
    service: Flags.string({ required: true, helpValue: "SERVICE", summary: "Name or id of the service." }),
    route: integerFlag({ required: true, min: 1, helpValue: "ROUTE", summary: "Number of the route." }),
    ...routeFlags,
    ...undoFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(RoutesUpdate);
    const { client } = await this.connect(flags);
    const service = pickService(await client.allServices(), flags.service);
    const old = pickRoute(service, flags.route);
    const wanted = routeFrom({
      priority: flags.priority ?? old.priority,
      weight: flags.weight ?? old.weight,
      source_cidr: changed(old.source_cidr, flags["source-cidr"]),
      dest_cidr: changed(old.dest_cidr, flags["dest-cidr"]),
    });
    await sayRouteEffects(
      client,
      service,
      service.routes.map((one) => (one === old ? wanted : one)),
    );
    const route = await client
      .ifMatch(service.etag)
      .updateRoute(service.id, old.route_id, wanted, { undo: flags.undo });
    this.print(flags, route, () => routesTable([route]));
  }
}

function changed(old: string | undefined, given: string | undefined): string | undefined {
  if (given === undefined) return old;
  return given.toLowerCase() === "any" ? undefined : given;
}
