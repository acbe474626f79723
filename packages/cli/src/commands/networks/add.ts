import { isDeepStrictEqual } from "node:util";
import { inputOfNetwork, type Network, type NetworkInput } from "@arctic/client";
import { readNetwork } from "@arctic/core/readers";
import {
  descriptionFlag,
  freeName,
  gatewayFlag,
  nameFlag,
  nameFrom,
  networkFieldsFrom,
  networkFlags,
} from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { networkText, warnOfOutdated } from "../../access/view.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { argReadBy } from "../../oclif/read-flags.ts";

export default class NetworksAdd extends PolicyCommand {
  static override summary = "Add a LAN and its gateway.";
  static override description =
    "Nothing reaches the network until a rule allows it: see arctic access allow. The network 0.0.0.0/0 is the internet behind its " +
    "gateway. Adding a network again with the same name and another peer gives it a second gateway.";
  static override examples = [
    "arctic networks add 10.1.0.0/24 --peer paris --name hq",
    "arctic networks add 192.168.1.0/24 --peer lyon --group branches --as 10.201.1.0/24",
  ];
  static override args = {
    cidr: argReadBy(
      "the network",
      readNetwork,
    )({ required: true, ignoreStdin: true, description: "The addresses of the LAN." }),
  };
  static override flags = {
    name: nameFlag({ helpValue: "NAME", summary: "Name of the network. Default: its gateway's name, or internet." }),
    peer: gatewayFlag(true),
    ...networkFlags(),
    description: descriptionFlag,
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(NetworksAdd);
    const flags = { ...given, peer: undefined };
    const { cidr } = args;
    const { client } = await this.connect(flags);
    const [peers, networks] = await Promise.all([client.allPeers(), client.allNetworks()]);
    const input = { peer_ids: [], ...networkFieldsFrom(given, peers), cidr };
    const gateway = peers.find(({ id }) => id === input.peer_ids[0]);
    const same = networks.find((one) => one.cidr === cidr && isDeepStrictEqual(one.peer_ids, input.peer_ids));
    const usual = cidr.endsWith("/0") ? "internet" : nameFrom(gateway?.name ?? cidr, input.as ?? cidr);
    const name = flags.name ?? same?.name ?? freeName(usual, networks);
    const before = networks.find((one) => one.name === name);
    const value = before === undefined ? input : withGateways(before, input);
    if (!(await this.mayChange(client, [{ type: "network", name, value }], flags))) return;
    await this.watchDeviceFiles(client);
    const network = await (before === undefined ? client.ifNew() : client.ifMatch(before.etag)).putNetwork(name, value);
    await warnOfOutdated(client);
    this.print(flags, network, () => `The network ${name} is ${networkText(network, peers)}.`);
  }
}

/** Adds the input's gateways to the existing network. Throws a Failure if the input differs in any other field. */
function withGateways(before: Network, { peer_ids, ...others }: NetworkInput): NetworkInput {
  const kept = inputOfNetwork(before);
  if (isDeepStrictEqual(kept, inputOfNetwork({ ...before, ...others } as Network)))
    return { ...kept, peer_ids: [...kept.peer_ids, ...peer_ids] };
  throw new Failure(EXIT.general, "ALREADY_EXISTS", `the network ${before.name} exists already, as ${before.cidr}.`, {
    next: `Choose another --name, or change it with arctic networks update ${before.name}.`,
  });
}
