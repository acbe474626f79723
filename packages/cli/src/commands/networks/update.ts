import { inputOfNetwork, type Network } from "@arctic/client";
import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import {
  cidrFlag,
  descriptionFlag,
  gatewayFlag,
  nameFlag,
  networkFieldsFrom,
  networkFlags,
} from "../../access/flags.ts";
import { warnOfEffects } from "../../access/preview.ts";
import { networkText, warnOfOutdated } from "../../access/view.ts";
import { readAccessLists } from "../../history/configuration.ts";
import { usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class NetworksUpdate extends ClusterCommand {
  static override summary = "Change a network.";
  static override description =
    '--peer and --group replace the whole list. --group "" takes the network out of all groups, and --as with its own CIDR ends its mapping. With --name, its rules are updated and connections stay open.';
  static override examples = [
    "arctic networks update hq --peer paris,paris-2",
    "arctic networks update lyon --masquerade",
    "arctic networks update hq --name office",
  ];
  static override args = {
    network: Args.string({ required: true, ignoreStdin: true, description: "Name of the network." }),
  };
  static override flags = {
    name: nameFlag({ helpValue: "NAME", summary: "New name of the network." }),
    cidr: cidrFlag({ helpValue: "CIDR", summary: "The addresses of the LAN." }),
    peer: gatewayFlag(false),
    ...networkFlags(),
    description: descriptionFlag,
  };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(NetworksUpdate);
    const flags = { ...given, peer: undefined };
    const { client } = await this.connect(flags);
    const [peers, lists] = await Promise.all([client.allPeers(), readAccessLists(client)]);
    const before = pickNamed("network", lists.networks, args.network);
    const fields = {
      ...networkFieldsFrom(given, peers),
      ...(flags.cidr && { cidr: flags.cidr }),
      ...(flags.name && { name: flags.name }),
    };
    if (Object.keys(fields).length === 0)
      throw usageFailure(
        "there is nothing to change.",
        "Add --name, --cidr, --peer, --group, --as, --masquerade or --description.",
      );
    warnOfEffects(lists, before.name, { ...before, ...fields } as Network);
    await this.watchDeviceFiles(client);
    const network = await client.ifMatch(before.etag).putNetwork(before.name, { ...inputOfNetwork(before), ...fields });
    await warnOfOutdated(client);
    this.print(flags, network, () => {
      const first = flags.name && network.first_name ? `, first named ${network.first_name},` : "";
      return `The network ${network.name}${first} is ${networkText(network, peers)}.`;
    });
  }
}
