import { countText } from "@arctic/client/portable";
import { messageOf } from "@arctic/core/internal/base";
import { unlessForbidden } from "../../access/observe.ts";
import { environmentOf } from "../../host/environment.ts";
import { configFailure, EXIT, Failure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { dnsNamesOf, namedPeers, namedServices, writeNames } from "../../session/name-cache.ts";
import { savePeers } from "../../session/update-config.ts";

export default class CacheRefresh extends ClusterCommand {
  static override summary = "Update the names that shell completion offers.";
  static override examples = ["arctic cache refresh"];

  async run(): Promise<void> {
    const { flags } = await this.parse(CacheRefresh);
    const { cacheDirectory } = environmentOf();
    const session = await this.connect(flags);
    const { client, cluster } = session;
    if (cluster === undefined) {
      throw configFailure(
        "completion uses configured clusters only, and --url was given.",
        "Run the command without --url.",
      );
    }
    const [peers, services] = await Promise.all([client.allPeers(), client.allServices()]);
    const lists = await unlessForbidden(Promise.all([client.allServers(), client.allDomains()]));
    savePeers(session, peers);
    const names = {
      cluster_id: cluster.cluster_id,
      refreshed_at: new Date().toISOString(),
      peers: namedPeers(peers),
      services: namedServices(services),
      dns_names: dnsNamesOf(lists?.flat() ?? []),
    };
    try {
      writeNames(cacheDirectory, names);
    } catch (error) {
      throw new Failure(EXIT.general, "IO", `cannot write the cache in ${cacheDirectory}: ${messageOf(error)}.`);
    }
    this.print(
      flags,
      names,
      () => `${countText(names.peers.length, "peer")} and ${countText(names.services.length, "service")} cached.`,
    );
  }
}
