import { inputOfDevice } from "@arctic/client";
import { isSuspended, SUSPENDED_EXPIRY } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import { pickEditable } from "../../devices/edits.ts";
import { gatewayWarnings, warn } from "../../devices/warnings.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class DevicesSuspend extends ClusterCommand {
  static override summary = "Lock a device out until you resume it.";
  static override description =
    "Its open connections stop within two seconds. It keeps its key, its address and its rules, so its file works again after " +
    "arctic devices resume. For the devices of a person who signs in, use arctic people block.";
  static override examples = ["arctic devices suspend phone-1"];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesSuspend);
    const { client } = await this.connect(flags);
    const device = pickEditable(await client.allDevicesWithEnrolled(), args.device);
    const { name, etag } = device;
    if (!isSuspended(device))
      await client.ifMatch(etag).putDevice(name, { ...inputOfDevice(device), expires_at: SUSPENDED_EXPIRY });
    warn(await gatewayWarnings(client, [device]));
    this.print(
      flags,
      { suspended: name },
      () => `The device ${name} is suspended. To undo that: arctic devices resume ${name}`,
    );
  }
}
