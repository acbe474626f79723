import { countText } from "@arctic/client/portable";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { clientOfTarget } from "../../session/target.ts";

export default class ClusterSync extends ClusterCommand {
  static override summary = "Start a gossip round with all connected peers now.";
  static override examples = ["arctic cluster sync"];

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterSync);
    const client = await clientOfTarget(await this.connect(flags), flags);
    const reply = await client.sync();
    this.print(flags, reply, () => `Started a gossip round with ${countText(reply.linked_peers, "connected peer")}.`);
  }
}
