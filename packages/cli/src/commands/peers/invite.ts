import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { invite, joinInstructions } from "../../ticket/invite.ts";

export default class PeersInvite extends ClusterCommand {
  static override summary = "Create a ticket with which a new host can join this cluster.";
  static override description =
    "Run arctic join with the ticket on the new host. It must be able to reach the answering peer. The ticket works once, within " +
    "one hour. Keep it secret: the first host that uses it joins the cluster. It has the addresses that the answering peer " +
    "announces. To change them, use arctic peers update --address.";
  static override examples = ["arctic peers invite"];

  async run(): Promise<void> {
    const { flags } = await this.parse(PeersInvite);
    const session = await this.connect(flags);
    const invited = await invite(session.client, session.cluster);
    this.print(flags, invited, () => joinInstructions(invited));
  }
}
