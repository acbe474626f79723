import { readNetwork } from "@arctic/core/readers";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { warnOfOtherRange } from "../../devices/warnings.ts";
import { argReadBy } from "../../oclif/read-flags.ts";

export default class DevicesRange extends PolicyCommand {
  static override summary = "Show or set the range that new devices get their addresses from.";
  static override description = "It overlaps no network. Existing devices keep their addresses.";
  static override examples = ["arctic devices range", "arctic devices range 10.99.0.0/22"];
  static override args = {
    cidr: argReadBy("the range", readNetwork)({ ignoreStdin: true, description: "The new range." }),
  };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesRange);
    const { client } = await this.connect(flags);
    if (args.cidr !== undefined) {
      if (!(await this.mayChange(client, [{ type: "device_range", value: { cidr: args.cidr } }], flags))) return;
      await this.watchDeviceFiles(client);
      await client.putDeviceRange(args.cidr);
      await warnOfOtherRange(client, args.cidr);
    }
    const { range } = await client.listDevices({ limit: 1 });
    this.print(
      flags,
      { range },
      () => range ?? "Networks overlap all usual ranges. Set one: arctic devices range CIDR",
    );
  }
}
