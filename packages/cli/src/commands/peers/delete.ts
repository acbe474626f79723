import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { oldPeersDeleteFlags } from "../../flags/deprecated.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickPeer } from "../../session/pick.ts";
import { savePeers } from "../../session/update-config.ts";

export default class PeersDelete extends ClusterCommand {
  static override summary = "Revoke a peer on all other peers, permanently.";
  static override description =
    "Closes its connections, ends its services and blocks its id. The host can only come back as a new peer. All peers see the reason, " +
    "and so does the revoked one. To let a peer leave by itself, use arctic peers remove-self.";
  static override examples = [
    "arctic peers delete gamma --yes",
    "arctic peers delete gamma --reason 'stolen from rack 4'",
  ];
  static override flags = {
    reason: Flags.string({ helpValue: "TEXT", summary: "Reason, visible to all peers." }),
    ...oldPeersDeleteFlags,
  };
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the peer." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersDelete);
    const session = await this.connect(flags);
    const peer = pickPeer(await session.client.allPeers(), args.peer);
    const name = `${peer.name} (${peer.id})`;
    await confirm(`Revoke ${name}? This is permanent.`, flags);
    const revoked = await session.client.deletePeer(peer.id, flags.reason);
    savePeers(session, await session.client.allPeers());
    this.print(flags, { ...revoked, deleted: peer.id }, () => `Revoked ${name}.`);
  }
}
