import type { PeerId } from "@arctic/core";
import { addSite } from "../../access/changes.ts";
import { siteFlags } from "../../access/flags.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { invite, joinInstructions } from "../../ticket/invite.ts";
import { say } from "../../view/output.ts";

export default class PeersInvite extends ClusterCommand {
  static override summary = "Create a ticket with which a new host can join this cluster.";
  static override description =
    "Run arctic join TICKET on the new host. It must be able to reach the answering peer. The ticket works once, within " +
    "one hour. Keep it secret: the first host that uses it joins the cluster. It has the addresses that the answering peer " +
    "announces. To change them, use arctic peers update --address.";
  static override examples = ["arctic peers invite", "arctic peers invite --network 10.2.0.0/24 --group branches"];
  static override flags = siteFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(PeersInvite);
    const session = await this.connect(flags);
    if (flags.network !== undefined) await this.watchDeviceFiles(session.client);
    const invited = await invite(session.client, session.cluster);
    const network = await addSite(session.client, flags, invited.peer_id as PeerId).catch(async (error: unknown) => {
      // Withdraw the ticket. If that fails too, the ticket expires unused, because its secret was never shown.
      await session.client.deleteTicket(invited.peer_id).catch(() => undefined);
      throw error;
    });
    this.print(flags, { ...invited, network }, () => joinInstructions(invited));
    if (network !== undefined)
      say(`Its LAN is the network ${network.name}. The access rules apply to it as soon as the host has joined.`);
  }
}
