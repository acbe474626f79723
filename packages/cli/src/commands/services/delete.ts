import * as Args from "@oclif/core/args";
import { dryRunFlags, sayServiceEffects } from "../../access/preview.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickService } from "../../session/pick.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";

export default class ServicesDelete extends ClusterCommand {
  static override summary = "Delete a service.";
  static override description =
    "An operator can delete it even while its source peer is offline. Its exit then refuses its traffic.";
  static override examples = ["arctic services delete web --yes"];
  static override args = {
    service: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the service." }),
  };

  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ServicesDelete);
    const { client } = await this.connect(flags);
    const service = pickService(await client.allServices(), args.service);
    const effects = sayServiceEffects(service, undefined);
    if (flags["dry-run"]) return this.print(flags, effects, () => "Nothing was changed.");
    await confirm(`Delete the service ${service.name} (${service.id})?`, flags);
    await awaitRemoval(client.ifMatch(service.etag).deleteService(service.id));
    this.print(flags, { deleted: service.id }, () => `Deleted ${service.name} (${service.id}).`);
  }
}
