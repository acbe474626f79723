import { deviceFile, reachText, wireguardKeyText } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { devicesTable, withStatus } from "../../devices/view.ts";
import { warn } from "../../devices/warnings.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { oneLine } from "../../view/table.ts";

export default class DevicesGet extends ClusterCommand {
  static override summary = "Show a device, and the file that it would get now.";
  static override description =
    "The file lacks the private key. To hand it over in place of an outdated file, use devices update --new-file.";
  static override examples = ["arctic devices get phone-1"];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesGet);
    const { client } = await this.connect(flags);
    const [peers, all] = await Promise.all([client.allPeers(), client.allDevicesWithEnrolled()]);
    const listed = pickNamed("device", all, args.device);
    const [got, [seen]] = await Promise.all([client.getDevice(listed.name), withStatus(client, [listed], peers)]);
    const device = { ...got, status: seen?.status };
    const file = deviceFile(device, undefined);
    warn(device.file_status?.warnings.map(({ message }) => message) ?? []);
    this.print(flags, { ...device, file }, () => {
      const about = oneLine(`${reachText(device)} Its public key is ${wireguardKeyText(device.public_key)}`);
      return [devicesTable([device], peers, Date.now()), about, file?.trimEnd() ?? []].flat().join("\n\n");
    });
  }
}
