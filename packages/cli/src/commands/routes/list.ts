import * as Flags from "@oclif/core/flags";
import { watch, watchFlags } from "../../flags/watch-flags.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickService } from "../../session/pick.ts";
import { routesTable } from "../../view/services.ts";

export default class RoutesList extends ClusterCommand {
  static override summary = "List the routes of a service.";
  static override examples = ["arctic routes list --service web"];
  static override flags = {
    service: Flags.string({ required: true, helpValue: "SERVICE", summary: "Name or id of the service." }),
    ...watchFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(RoutesList);
    const { client } = await this.connect(flags);
    await watch(flags, async () => {
      const { routes } = pickService(await client.allServices(), flags.service);
      this.print(flags, { routes }, () => routesTable(routes));
    });
  }
}
