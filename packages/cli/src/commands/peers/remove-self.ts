import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { boundTo } from "../../session/clients.ts";
import { warnOfDnsClients, warnOfLostFiles } from "../../session/losses.ts";

export default class PeersRemoveSelf extends ClusterCommand {
  static override summary = "Remove the answering peer from the cluster, permanently.";
  static override description =
    "Its services end, and its id cannot be used again. Choose the peer with --peer or --url.";
  static override examples = ["arctic peers remove-self --peer gamma --yes"];

  async run(): Promise<void> {
    const { flags } = await this.parse(PeersRemoveSelf);
    const session = await this.connect(flags, "no_failover");
    const { client } = session;
    const [peer] = await client.allPeers({ is_local: "true" });
    const name = peer === undefined ? "the answering peer" : `${peer.name} (${peer.id})`;
    if (peer !== undefined) await warnOfLostFiles(client, peer.id);
    await warnOfDnsClients(client);
    await confirm(`Remove ${name} from the cluster? This is permanent.`, flags);
    await (peer === undefined ? client : boundTo(peer.id, session)).removeSelf();
    this.print(flags, { left: peer?.id }, () => `${name} left the cluster.`);
  }
}
