import * as Args from "@oclif/core/args";
import { inputOf, pickNamed } from "../../access/changes.ts";
import { cidrFlag, gatewayFlag, networkFieldsFrom, networkFlags } from "../../access/flags.ts";
import { networkText, warnOfOutdated } from "../../access/view.ts";
import { usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class NetworksUpdate extends ClusterCommand {
  static override summary = "Change a network.";
  static override description =
    '--peer and --group replace the whole list. --group "" takes the network out of all groups, and --as with its own CIDR ends its mapping.';
  static override examples = [
    "arctic networks update hq --peer paris,paris-2",
    "arctic networks update lyon --masquerade",
  ];
  static override args = {
    network: Args.string({ required: true, ignoreStdin: true, description: "Name of the network." }),
  };
  static override flags = {
    cidr: cidrFlag({ helpValue: "CIDR", summary: "The addresses of the LAN." }),
    peer: gatewayFlag(false),
    ...networkFlags(),
  };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(NetworksUpdate);
    const flags = { ...given, peer: undefined };
    const { client } = await this.connect(flags);
    const [peers, networks] = await Promise.all([client.allPeers(), client.allNetworks()]);
    const before = pickNamed("network", networks, args.network);
    const fields = { ...networkFieldsFrom(given, peers), ...(flags.cidr === undefined ? {} : { cidr: flags.cidr }) };
    if (Object.keys(fields).length === 0)
      throw usageFailure("there is nothing to change.", "Add --cidr, --peer, --group, --as or --masquerade.");
    const network = await client.ifMatch(before.etag).putNetwork(before.name, { ...inputOf(before), ...fields });
    await warnOfOutdated(client);
    this.print(flags, network, () => `The network ${network.name} is ${networkText(network, peers)}.`);
  }
}
