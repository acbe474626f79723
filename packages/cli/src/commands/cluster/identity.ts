import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { fields } from "../../view/table.ts";

export default class ClusterIdentity extends ClusterCommand {
  static override summary = "Show the peer, cluster, license and certificate of an agent.";
  static override description =
    "This needs no credentials, so it also works for an agent that is not in the configuration yet.";
  static override examples = ["arctic cluster identity", "arctic cluster identity --url https://10.0.0.2:8080"];

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterIdentity);
    const { client } = await this.connect(flags, "public_no_failover");
    const identity = await client.getIdentity();
    this.print(flags, identity, () =>
      fields([
        ["peer", identity.peer_id],
        ["public key", identity.public_key],
        ["cluster", identity.cluster_id],
        ["license", identity.license_id],
        ["certificate", `SHA-256 ${identity.tls_fingerprint}`],
        ["agent", identity.version],
      ]),
    );
  }
}
