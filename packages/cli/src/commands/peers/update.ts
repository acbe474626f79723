import type { UpdatePeer } from "@arctic/client";
import { hostPortReader } from "@arctic/core/readers";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { flagReadBy } from "../../oclif/read-flags.ts";
import { pickPeer } from "../../session/pick.ts";
import { peerFields } from "../../view/peers.ts";

export default class PeersUpdate extends ClusterCommand {
  static override summary = "Change the name, addresses or settings of a peer.";
  static override description = "The request is relayed to the peer, because only a peer can change its own record.";
  static override examples = [
    "arctic peers update beta --name beta-2 --description 'rack 4'",
    "arctic peers update beta --address 10.0.0.2:8080 --address [fd00::2]:8080",
  ];
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the peer." }),
  };
  static override flags = {
    name: Flags.string({ helpValue: "NAME", summary: "New name." }),
    description: Flags.string({ helpValue: "TEXT", summary: "New description." }),
    address: flagReadBy(hostPortReader(8080))({
      multiple: true,
      multipleNonGreedy: true,
      helpValue: "HOST:PORT",
      summary: "Address to announce instead of the detected ones. Can be repeated.",
      exclusive: ["found-addresses"],
    }),
    "found-addresses": Flags.boolean({ summary: "Announce the configured or detected addresses again." }),
    "api-access": Flags.option({
      options: ["full", "internal"] as const,
      summary: "full, or internal to accept requests from other peers only.",
    })(),
    dashboard: Flags.boolean({ allowNo: true, summary: "Let browsers use the peer's dashboard." }),
    entry: Flags.option({
      options: ["server", "fallback", "none"] as const,
      summary: "Make the peer the cluster's primary (server), or the primary's fallback.",
    })(),
    relay: Flags.boolean({
      allowNo: true,
      summary: "Let the peer relay traffic between other peers that cannot reach each other.",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersUpdate);

    const change: UpdatePeer = {
      name: flags.name,
      description: flags.description,
      addresses: flags["found-addresses"] ? [] : flags.address,
      dashboard: flags.dashboard,
      api_access: flags["api-access"],
      entry: flags.entry === undefined ? undefined : { role: flags.entry },
      is_relay: flags.relay,
    };
    if (Object.values(change).every((value) => value === undefined))
      throw usageFailure(
        "there is nothing to change.",
        "Add a flag, such as --name. arctic peers update --help lists them.",
      );
    const { client } = await this.connect(flags);
    const peers = await client.allPeers();
    const { id } = pickPeer(peers, args.peer);
    if (change.addresses !== undefined) await this.watchDeviceFiles(client);
    const peer = await client.updatePeer(id, change);
    this.print(flags, peer, () => peerFields(peer, Date.now()));
  }
}
