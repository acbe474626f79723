import * as Flags from "@oclif/core/flags";
import { requireWritable } from "../../config/config-file.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { warnOfLostConfiguration } from "../../session/losses.ts";
import { isEnded } from "../../session/pick.ts";
import { replaceCluster } from "../../session/update-config.ts";
import { say } from "../../view/output.ts";
import { fields } from "../../view/table.ts";

export default class ClusterInit extends ClusterCommand {
  static override summary = "Create a cluster on a standalone peer. --force replaces the one it has.";
  static override description =
    "It fails if the peer has connected to others. With --force the peer gets a new cluster id and a new credential, and all earlier " +
    "credentials lose access. The configuration then has the new cluster. If the cluster is not configured, the new secret is " +
    "printed once.";
  static override examples = ["arctic cluster init", "arctic cluster init --force --yes"];
  static override flags = {
    force: Flags.boolean({ summary: "Replace the existing cluster and revoke its credentials." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterInit);
    const session = await this.connect(flags, "no_failover");
    if (flags.force && session.cluster !== undefined) requireWritable(session.configPath);
    if (flags.force) {
      // The agent refuses a peer that has other members, so such a peer loses nothing.
      const [self, other] = (await session.client.allPeers().catch(() => [])).filter((peer) => !isEnded(peer));
      if (self !== undefined && other === undefined)
        await warnOfLostConfiguration(session.client, self.id, "when this peer gets a new cluster");
      await confirm("Replace the cluster of this peer? All its credentials lose access.", flags);
    }
    const made = await session.client.initCluster(flags.force ? { force: true } : {});
    const { cluster_id, client_id, client_secret } = made;
    const isSaved = client_secret !== undefined && session.cluster !== undefined;
    if (isSaved) replaceCluster(session, (cluster) => ({ ...cluster, cluster_id, client_id, client_secret }));
    const shown = isSaved ? { cluster_id, client_id, config: session.configPath } : made;
    this.print(flags, shown, () =>
      fields([
        ["cluster", cluster_id],
        ["client", client_id],
        ["secret", isSaved ? `saved in ${session.configPath}` : client_secret],
      ]),
    );
    if (client_secret !== undefined && !isSaved) say("Save the secret now: it is not shown again.");
  }
}
