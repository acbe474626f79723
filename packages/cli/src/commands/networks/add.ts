import { isDeepStrictEqual } from "node:util";
import { type Client, inputOfNetwork, type Network, type NetworkInput } from "@arctic/client";
import { readNetwork } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import {
  descriptionFlag,
  freeName,
  gatewayFlag,
  nameFlag,
  nameFrom,
  networkFieldsFrom,
  networkFlags,
} from "../../access/flags.ts";
import { hostNetworkName, ownAddressFor } from "../../access/own-address.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { networkText, warnOfOutdated } from "../../access/view.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { ask } from "../../host/prompt.ts";
import { argReadBy } from "../../oclif/read-flags.ts";
import { say } from "../../view/output.ts";

export default class NetworksAdd extends PolicyCommand {
  static override summary = "Add a LAN and its gateway.";
  static override description =
    "Nothing reaches the network until a rule allows it: see arctic access allow. The network 0.0.0.0/0 is the internet behind its " +
    "gateway. Adding a network again with the same name and another peer gives it a second gateway. With --own-address, the network is one address that the gateway " +
    "assigns to itself, so that rules and names reach the host even if it has no LAN.";
  static override examples = [
    "arctic networks add 10.1.0.0/24 --peer paris --name hq",
    "arctic networks add 192.168.1.0/24 --peer lyon --group branches --as 10.201.1.0/24",
    "arctic networks add --peer cloud --own-address",
  ];
  static override args = {
    cidr: argReadBy(
      "the network",
      readNetwork,
    )({ ignoreStdin: true, description: "The addresses of the LAN. Optional with --own-address." }),
  };
  static override flags = {
    name: nameFlag({ helpValue: "NAME", summary: "Name of the network. Default: its gateway's name, or internet." }),
    peer: gatewayFlag(true),
    ...networkFlags(),
    "own-address": Flags.boolean({
      exclusive: ["as", "masquerade"],
      summary: "Give the gateway itself this address. Default: a free address of the device range, named PEER-host.",
    }),
    description: descriptionFlag,
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(NetworksAdd);
    const flags = { ...given, peer: undefined };
    const isOwn = flags["own-address"] === true;
    if (args.cidr === undefined && !isOwn)
      throw usageFailure(
        "the addresses of the LAN are missing.",
        "Give them as a CIDR, such as 192.168.1.0/24, or add --own-address.",
      );
    const { client } = await this.connect(flags);
    const [peers, networks] = await Promise.all([client.allPeers(), client.allNetworks()]);
    const fields = { peer_ids: [], ...networkFieldsFrom(given, peers), ...(isOwn && { own_address: true }) };
    const cidr = args.cidr ?? (await ownAddressFor(client, fields.peer_ids, networks));
    const input = { ...fields, cidr };
    const gateway = peers.find(({ id }) => id === input.peer_ids[0]);
    const same = networks.find((one) => one.cidr === cidr && isDeepStrictEqual(one.peer_ids, input.peer_ids));
    const usual = cidr.endsWith("/0") ? "internet" : nameFrom(gateway?.name ?? cidr, input.as ?? cidr);
    const name = flags.name ?? same?.name ?? freeName(isOwn ? hostNetworkName(usual) : usual, networks);
    const before = networks.find((one) => one.name === name);
    const value =
      before === undefined ? await this.#withOffer(client, name, input, flags) : withGateways(before, input);
    if (!(await this.mayChange(client, [{ type: "network", name, value }], flags))) return;
    await this.watchDeviceFiles(client);
    const network = await (before === undefined ? client.ifNew() : client.ifMatch(before.etag)).putNetwork(name, value);
    await warnOfOutdated(client);
    this.print(flags, network, () => `The network ${name} is ${networkText(network, peers)}.`);
  }

  /** On a terminal, offers to masquerade a LAN whose gateway is not its router, unless a flag has decided. */
  async #withOffer(
    client: Client,
    name: string,
    value: NetworkInput,
    flags: { readonly yes: boolean; readonly "dry-run": boolean },
  ): Promise<NetworkInput> {
    if (!process.stdin.isTTY || flags.yes || flags["dry-run"] || value.masquerade !== undefined) return value;
    const effects = await this.effectsUnlessRefused(client, [{ type: "network", name, value }], flags);
    if (!effects?.rerouted?.some(({ masquerade }) => masquerade === name)) return value;
    say(`The gateway is not the router of ${value.cidr}, so replies from its servers may get lost at that router.`);
    return {
      ...value,
      masquerade: await ask("Masquerade, so that the servers see the gateway's address and reply to it?"),
    };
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
