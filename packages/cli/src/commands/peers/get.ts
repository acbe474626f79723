import * as Args from "@oclif/core/args";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickPeer } from "../../session/pick.ts";
import { peerFields } from "../../view/peers.ts";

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
    this.print(flags, peer, () => peerFields(peer, Date.now()));
  }
}
