import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { sayServiceEffects } from "../../access/preview.ts";
import { serviceFieldsFrom, serviceFlags } from "../../flags/service-flags.ts";
import { undoFlags } from "../../history/undo.ts";
import { usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickPeer, pickService, warnOfNamesakes } from "../../session/pick.ts";
import { namesOf, serviceText } from "../../view/services.ts";

export default class ServicesUpdate extends ClusterCommand {
  static override summary = "Change a service.";
  static override description =
    "Fields that you do not give stay as they are. The source peer cannot change: create a new service instead.";
  static override examples = [
    "arctic services update web --bandwidth-limit 100",
    "arctic services update web --target-peer beta --no-fully-transparent",
  ];
  static override args = {
    service: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the service." }),
  };
  static override flags = {
    "target-peer": Flags.string({ helpValue: "PEER", summary: "Name or id of the peer where the traffic leaves." }),
    ...serviceFlags,
    ...undoFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ServicesUpdate);
    const fields = {
      ...serviceFieldsFrom(flags),
      ...(flags["interface-parent"] === "" ? { interface_parent: null } : {}),
    };
    if (Object.keys(fields).length === 0 && flags["target-peer"] === undefined) {
      throw usageFailure(
        "there is nothing to change.",
        "Add a flag, such as --name. arctic services update --help lists them.",
      );
    }
    const { client } = await this.connect(flags);
    const [peers, services] = await Promise.all([client.allPeers(), client.allServices()]);
    const target = flags["target-peer"] === undefined ? undefined : pickPeer(peers, flags["target-peer"]).id;
    const before = pickService(services, args.service);
    const service = await client.updateService(before.id, { ...fields, target_peer_id: target }, { undo: flags.undo });
    if (flags.name === undefined || Object.keys(fields).length > 1) sayServiceEffects(before, service);
    if (flags.name !== undefined) warnOfNamesakes("service", service, services);
    this.print(flags, service, () => serviceText(service, namesOf(peers)));
  }
}
