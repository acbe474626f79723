import { deviceDeletion } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { gatewayWarnings, ruleWarnings, warn } from "../../devices/warnings.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";

export default class DevicesDelete extends PolicyCommand {
  static override summary = "Lock a device out.";
  static override description =
    "Its open connections stop within two seconds, and its key is revoked. The CLI lists the rules that refer to the device.";
  static override examples = ["arctic devices delete phone-1 --yes"];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesDelete);
    const { client } = await this.connect(flags);
    const [devices, rules] = await Promise.all([client.allDevicesWithEnrolled(), client.allRules()]);
    const device = pickNamed("device", devices, args.device);
    const { name, address, etag } = device;
    warn(ruleWarnings(device, rules));
    warn(await gatewayWarnings(client, [device]));
    if (device.person !== undefined) {
      const { id, name: owner } = device.person;
      warn([`${owner} can enrol another device. To prevent that: arctic people block ${id}`]);
    }
    const question = `Delete the device ${name} (${address})?`;
    if (!(await this.mayChange(client, [deviceDeletion(device)], flags, { question }))) return;
    await awaitRemoval(client.ifMatch(etag).deleteDevice(name));
    this.print(flags, { deleted: name }, () => `Deleted the device ${name}.`);
  }
}
