import type { Client, Peer, PolicyChange } from "@arctic/client";
import { failoverOf } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import {
  failoversTable,
  gatewayRemoval,
  keptKeyWarning,
  namesOf,
  pickGateways,
  shareKey,
  sharingChanges,
} from "../../devices/failover.ts";
import { warn } from "../../devices/warnings.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { pickPeer } from "../../session/pick.ts";
import { oneLine } from "../../view/table.ts";

export default class DevicesFailover extends PolicyCommand {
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
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesFailover);
    if (args.gateways !== undefined && flags.remove !== undefined)
      throw usageFailure("specify either gateways or --remove, not both.");
    const { client } = await this.connect(flags);
    const peers = await client.allPeers();
    const mayRemove = (change: PolicyChange, question?: string) =>
      this.mayChange(client, [change], flags, { question });
    if (flags.remove !== undefined && !(await remove(client, peers, flags.remove, mayRemove))) return;
    if (args.gateways !== undefined) {
      const gateways = pickGateways(peers, args.gateways);
      if (gateways.length < 2)
        throw usageFailure("a failover needs two gateways.", "Separate them with a comma, such as hq,spare.");
      if (!(await this.mayChange(client, await sharingChanges(client, peers, args.gateways, flags.force), flags)))
        return;
      await this.watchDeviceFiles(client);
      await shareKey(client, peers, gateways, flags.force);
    }
    const failovers = await client.allFailovers();
    this.print(flags, { failovers }, () => failoversTable(failovers, peers));
  }
}

/** Returns false after a dry run. */
async function remove(
  client: Client,
  peers: readonly Peer[],
  text: string,
  mayChange: (change: PolicyChange, question?: string) => Promise<boolean>,
): Promise<boolean> {
  const [failovers, devices] = await Promise.all([client.allFailovers(), client.allDevicesWithEnrolled()]);
  // A gateway that is no longer a member is known only by its id.
  const id = failovers.flatMap(({ peer_ids }) => peer_ids).find((one) => one === text) ?? pickPeer(peers, text).id;
  const failover = failoverOf(failovers, id);
  if (failover === undefined)
    throw new Failure(EXIT.general, "NOT_FOUND", `${text} is not in a failover.`, {
      next: "See arctic devices failover.",
    });
  const own = devices.filter(({ peer_id }) => peer_id === id).map(({ name }) => name);
  const losesFiles = own.length > 0 && id !== failover.key_owner_id;
  if (losesFiles) warn([`${text} returns to its own key, so these devices need new files: ${own.join(", ")}.`]);
  const change = gatewayRemoval(failover, id);
  const question = losesFiles ? oneLine(`Take ${text} out of the failover ${failover.name}?`) : undefined;
  if (!(await mayChange(change, question))) return false;
  await client.applyChanges([change]);
  const others = failover.peer_ids.filter((one) => one !== id);
  if (id !== failover.key_owner_id) warn([keptKeyWarning(text)]);
  else if (others.length > 0)
    warn([`${text} keeps its own key, which ${namesOf(others, peers)} still uses for devices.`]);
  return true;
}
