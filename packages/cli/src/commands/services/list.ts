import * as Flags from "@oclif/core/flags";
import { watch, watchFlags } from "../../flags/watch-flags.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { cacheNames } from "../../session/name-cache.ts";
import { pickPeer } from "../../session/pick.ts";
import { namesOf, servicesTable } from "../../view/services.ts";

export default class ServicesList extends ClusterCommand {
  static override summary = "List the services of the cluster.";
  static override description =
    "The state is the worse of the two ends' states, and is the same on every peer. arctic services get shows the reason.";
  static override examples = ["arctic services list", "arctic services list --source-peer alpha --json"];
  static override flags = {
    "source-peer": Flags.string({ helpValue: "PEER", summary: "Show only services with this source peer." }),
    "target-peer": Flags.string({ helpValue: "PEER", summary: "Show only services with this target peer." }),
    "requires-interface": Flags.boolean({ allowNo: true, summary: "Show only services that have their own address." }),
    ...watchFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(ServicesList);
    const { "requires-interface": requiresInterface } = flags;
    const session = await this.connect(flags);
    await watch(flags, async () => {
      const [peers, everything] = await Promise.all([session.client.allPeers(), session.client.allServices()]);
      cacheNames(session, { peers, services: everything });
      const source = flags["source-peer"] === undefined ? undefined : pickPeer(peers, flags["source-peer"]).id;
      const target = flags["target-peer"] === undefined ? undefined : pickPeer(peers, flags["target-peer"]).id;
      const services = everything.filter(
        (service) =>
          (source === undefined || service.source_peer_id === source) &&
          (target === undefined || service.target_peer_id === target) &&
          (requiresInterface === undefined || service.requires_interface === requiresInterface),
      );
      this.print(flags, { services }, (paint) => servicesTable(services, namesOf(peers), paint));
    });
  }
}
