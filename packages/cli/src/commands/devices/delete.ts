import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { say } from "../../view/output.ts";

export default class DevicesDelete extends ClusterCommand {
  static override summary = "Lock a device out.";
  static override description = "Its open connections stop within two seconds.";
  static override examples = ["arctic devices delete phone-1 --yes"];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesDelete);
    const { client } = await this.connect(flags);
    const [devices, rules, peers] = await Promise.all([client.allDevices(), client.allRules(), client.allPeers()]);
    const { name, address, etag, peer_id } = pickNamed("device", devices, args.device);
    for (const rule of rules.filter(({ from, to }) => [...from, ...to].includes(name)))
      say(`Warning: the rule ${rule.name} names it, and would apply to a new device of this name.`);
    if (peers.some(({ id, is_down }) => id === peer_id && is_down))
      say("Warning: its gateway is down, and locks it out only when it hears of this.");
    await confirm(`Delete the device ${name} (${address})?`, flags);
    await client.ifMatch(etag).deleteDevice(name);
    this.print(flags, { deleted: name }, () => `Deleted the device ${name}.`);
  }
}
