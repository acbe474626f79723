import type { Client, Peer } from "@arctic/client";
import { failoverOf } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import {
  failoversTable,
  keptKeyWarning,
  namesOf,
  pickGateways,
  removeGateway,
  shareKey,
} from "../../devices/failover.ts";
import { warn } from "../../devices/warnings.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickPeer } from "../../session/pick.ts";
import { oneLine } from "../../view/table.ts";

export default class DevicesFailover extends ClusterCommand {
  static override summary = "Show or set the gateways between which devices fail over.";
  static override description =
    "The gateways share a public address, as with VRRP, and each serves the devices of all. They get the first gateway's private " +
    "key for devices, so the files of its devices stay valid. If a listed gateway is already in a failover, the others join it.";
  static override examples = [
    "arctic devices failover",
    "arctic devices failover hq,spare",
    "arctic devices failover --remove spare",
  ];
  static override args = {
    gateways: Args.string({ ignoreStdin: true, description: "Names or ids of gateways, separated by commas." }),
  };
  static override flags = {
    remove: Flags.string({
      helpValue: "PEER",
      summary: "Take this gateway out of its failover. It cannot be made to forget the key.",
    }),
    force: Flags.boolean({
      summary: "Continue even if a gateway has devices that then need new files.",
      exclusive: ["remove"],
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesFailover);
    if (args.gateways !== undefined && flags.remove !== undefined)
      throw usageFailure("specify either gateways or --remove, not both.");
    const { client } = await this.connect(flags);
    const peers = await client.allPeers();
    if (flags.remove !== undefined) await remove(client, peers, flags.remove, flags);
    if (args.gateways !== undefined) {
      const gateways = pickGateways(peers, args.gateways);
      if (gateways.length < 2)
        throw usageFailure("a failover needs two gateways.", "Separate them with a comma, such as hq,spare.");
      await this.watchDeviceFiles(client);
      await shareKey(client, peers, gateways, flags.force);
    }
    const failovers = await client.allFailovers();
    this.print(flags, { failovers }, () => failoversTable(failovers, peers));
  }
}

async function remove(
  client: Client,
  peers: readonly Peer[],
  text: string,
  flags: Parameters<typeof confirm>[1],
): Promise<void> {
  const [failovers, devices] = await Promise.all([client.allFailovers(), client.allDevicesWithEnrolled()]);
  // A gateway that is no longer a member is known only by its id.
  const id = failovers.flatMap(({ peer_ids }) => peer_ids).find((one) => one === text) ?? pickPeer(peers, text).id;
  const failover = failoverOf(failovers, id);
  if (failover === undefined)
    throw new Failure(EXIT.general, "NOT_FOUND", `${text} is not in a failover.`, {
      next: "See arctic devices failover.",
    });
  const own = devices.filter(({ peer_id }) => peer_id === id).map(({ name }) => name);
  if (own.length > 0 && id !== failover.key_owner_id) {
    warn([`${text} returns to its own key, so these devices need new files: ${own.join(", ")}.`]);
    await confirm(oneLine(`Take ${text} out of the failover ${failover.name}?`), flags);
  }
  await removeGateway(client, failover, id);
  const others = failover.peer_ids.filter((one) => one !== id);
  if (id !== failover.key_owner_id) warn([keptKeyWarning(text)]);
  else if (others.length > 0)
    warn([`${text} keeps its own key, which ${namesOf(others, peers)} still uses for devices.`]);
}
