import type { PolicyChange } from "@arctic/client";
import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { gatewayWarnings, warn } from "../../devices/warnings.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";

export default class DevicesSuspend extends PolicyCommand {
  static override summary = "Lock a device out until you resume it.";
  static override description =
    "Its open connections stop within two seconds. It keeps its key, its address, its expiry and its rules, so its file works again after " +
    "arctic devices resume. Nothing else ends a suspension. For all devices of a person who signs in, use arctic people block.";
  static override examples = ["arctic devices suspend phone-1"];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesSuspend);
    const { client } = await this.connect(flags);
    const device = pickNamed("device", await client.allDevicesWithEnrolled(), args.device);
    const { name } = device;
    const changes: PolicyChange[] = [{ type: "suspension", name, value: {} }];
    if (!(await this.mayChange(client, changes, { ...flags, yes: true }))) return;
    await awaitRemoval(client.applyChanges(changes));
    warn(await gatewayWarnings(client, [device]));
    this.print(
      flags,
      { suspended: name },
      () => `The device ${name} is suspended. To undo that: arctic devices resume ${name}`,
    );
  }
}
