import { inputOfNetwork, type PolicyChange } from "@arctic/client";
import { renumbering, shortNames } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import { pickNetwork } from "../../access/changes.ts";
import {
  cidrFlag,
  descriptionFlag,
  gatewayFlag,
  nameFlag,
  networkFieldsFrom,
  networkFlags,
} from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { networkText, warnOfOutdated } from "../../access/view.ts";
import { usageFailure } from "../../host/failure.ts";
import { say } from "../../view/output.ts";

export default class NetworksUpdate extends PolicyCommand {
  static override summary = "Change a network.";
  static override description =
    '--peer and --group replace the whole list. --group "" takes the network out of all groups, and --as with its own CIDR ends its mapping. With --name, its rules are updated and connections stay open. With other addresses, its named servers and DNS servers move along.';
  static override examples = [
    "arctic networks update hq --peer paris,paris-2",
    "arctic networks update lyon --masquerade",
    "arctic networks update hq --name office",
  ];
  static override args = {
    network: Args.string({ required: true, ignoreStdin: true, description: "Name or CIDR of the network." }),
  };
  static override flags = {
    name: nameFlag({ helpValue: "NAME", summary: "New name of the network." }),
    cidr: cidrFlag({ helpValue: "CIDR", summary: "The addresses of the LAN." }),
    peer: gatewayFlag(false),
    ...networkFlags(),
    description: descriptionFlag,
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(NetworksUpdate);
    const flags = { ...given, peer: undefined };
    const { client } = await this.connect(flags);
    const [peers, networks] = await Promise.all([client.allPeers(), client.allNetworks()]);
    const before = pickNetwork(networks, args.network);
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
    const value = { ...inputOfNetwork(before), ...fields };
    const isMoved = value.cidr !== before.cidr || value.as !== before.as;
    const [servers, domains] = isMoved ? await Promise.all([client.allServers(), client.allDomains()]) : [[], []];
    const moves = renumbering(before, value, { servers, domains });
    const changes: PolicyChange[] = [{ type: "network", name: before.name, value, if_match: before.etag }, ...moves];
    if (moves.length > 0)
      say(
        `This moves ${shortNames(moves.flatMap((move) => ("name" in move ? move.name : [])))} to the same place in ${value.as ?? value.cidr}.`,
      );
    if (!(await this.mayChange(client, changes, flags))) return;
    await this.watchDeviceFiles(client);
    if (moves.length > 0) await client.applyChanges(changes);
    const network =
      moves.length > 0
        ? pickNetwork(await client.allNetworks(), flags.name ?? before.name)
        : await client.ifMatch(before.etag).putNetwork(before.name, value);
    await warnOfOutdated(client);
    this.print(flags, network, () => {
      const first = flags.name && network.first_name ? `, first named ${network.first_name},` : "";
      return `The network ${network.name}${first} is ${networkText(network, peers)}.`;
    });
  }
}
