import * as Args from "@oclif/core/args";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickService } from "../../session/pick.ts";
import { namesOf, serviceText } from "../../view/services.ts";

export default class ServicesGet extends ClusterCommand {
  static override summary = "Show a service with its routes, state and traffic.";
  static override description =
    "The source peer and the target peer each count their own traffic. Use --peer to ask one of them.";
  static override examples = ["arctic services get web", "arctic services get web --peer gamma --json"];
  static override args = {
    service: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the service." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ServicesGet);
    const { client } = await this.connect(flags);
    const [peers, services] = await Promise.all([client.allPeers(), client.allServices()]);
    const service = await client.getService(pickService(services, args.service).id);
    this.print(flags, service, () => serviceText(service, namesOf(peers)));
  }
}
