import { readNetwork } from "@arctic/core/readers";
import * as Args from "@oclif/core/args";
import { valueFrom } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class DevicesRange extends ClusterCommand {
  static override summary = "Show or set the range that new devices get their addresses from.";
  static override description = "It overlaps no network. Existing devices keep their addresses.";
  static override examples = ["arctic devices range", "arctic devices range 10.99.0.0/22"];
  static override args = { cidr: Args.string({ ignoreStdin: true, description: "The new range." }) };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesRange);
    const { client } = await this.connect(flags);
    if (args.cidr !== undefined) {
      await this.watchDeviceFiles(client);
      await client.putDeviceRange(valueFrom("the range", args.cidr, readNetwork));
    }
    const { range } = await client.listDevices({ limit: 1 });
    this.print(
      flags,
      { range },
      () => range ?? "Networks overlap all usual ranges. Set one: arctic devices range CIDR",
    );
  }
}
