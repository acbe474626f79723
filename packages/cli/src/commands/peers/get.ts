import * as Args from "@oclif/core/args";
import { askMembers } from "../../diagnosis/ask-members.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickPeer } from "../../session/pick.ts";
import { peerFields } from "../../view/peers.ts";
import { uplinksText } from "../../view/uplinks.ts";

export default class PeersGet extends ClusterCommand {
  static override summary = "Show one peer.";
  static override examples = ["arctic peers get alpha"];
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the peer." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersGet);
    const { client } = await this.connect(flags);
    const peer = pickPeer(await client.allPeers(), args.peer);
    // Only the peer itself knows its uplinks.
    const asked = peer.has_dataplane && peer.state !== "unreachable" ? [peer] : [];
    const [report] = await askMembers(client, asked, (member) => member.getReport());
    const uplinks = report?.type === "answer" ? report.value.uplinks : undefined;
    this.print(flags, { ...peer, uplinks }, () =>
      [peerFields(peer, Date.now()), ...(uplinks === undefined ? [] : [uplinksText(uplinks)])].join("\n\n"),
    );
  }
}
