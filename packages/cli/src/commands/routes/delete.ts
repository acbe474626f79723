import * as Flags from "@oclif/core/flags";
import { sayRouteEffects } from "../../access/preview.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { integerFlag } from "../../oclif/read-flags.ts";
import { pickRoute, pickService } from "../../session/pick.ts";

export default class RoutesDelete extends ClusterCommand {
  static override summary = "Delete a route of a service.";
  static override examples = ["arctic routes delete --service lan --route 2 --yes"];
  static override flags = {
    service: Flags.string({ required: true, helpValue: "SERVICE", summary: "Name or id of the service." }),
    route: integerFlag({ required: true, min: 1, helpValue: "ROUTE", summary: "Number of the route." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(RoutesDelete);
    const { client } = await this.connect(flags);
    const service = pickService(await client.allServices(), flags.service);
    const { route_id } = pickRoute(service, flags.route);
    await sayRouteEffects(
      client,
      service,
      service.routes.filter((one) => one.route_id !== route_id),
    );
    await confirm(`Delete route ${route_id} of ${service.name}?`, flags);
    await client.ifMatch(service.etag).deleteRoute(service.id, route_id);
    this.print(flags, { deleted: route_id }, () => `Deleted route ${route_id} of ${service.name}.`);
  }
}
