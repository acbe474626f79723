import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";

export default class NetworksDelete extends PolicyCommand {
  static override summary = "Delete a network.";
  static override description =
    "Its open connections end, and other gateways route its addresses as they did before. Rules that refer to it must be changed or deleted first.";
  static override examples = ["arctic networks delete lyon --yes"];
  static override args = {
    network: Args.string({ required: true, ignoreStdin: true, description: "Name of the network." }),
  };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NetworksDelete);
    const { client } = await this.connect(flags);
    const { name, cidr, etag } = pickNamed("network", await client.allNetworks(), args.network);
    const question = `Delete the network ${name} (${cidr})?`;
    if (!(await this.mayChange(client, [{ type: "network", name, value: null }], flags, { question }))) return;
    await this.watchDeviceFiles(client);
    await awaitRemoval(client.ifMatch(etag).deleteNetwork(name));
    this.print(flags, { deleted: name }, () => `Deleted the network ${name}.`);
  }
}
