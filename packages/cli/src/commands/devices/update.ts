import type { PolicyChange } from "@arctic/client";
import { inputOfDevice } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { isSuspended } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { nameFlag } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { pickEditable, renamingOf } from "../../devices/edits.ts";
import { shareKeyIfSeveral, sharingChanges } from "../../devices/failover.ts";
import { deviceFieldsFrom, deviceFlags } from "../../devices/flags.ts";
import { type Delivery, handOver } from "../../devices/hand-over.ts";
import { gatewayWarnings, warn, warnIfReinstated } from "../../devices/warnings.ts";
import { renameFlags } from "../../history/undo.ts";
import { usageFailure } from "../../host/failure.ts";
import { outputFormat } from "../../oclif/base-command.ts";
import { say } from "../../view/output.ts";

export default class DevicesUpdate extends PolicyCommand {
  static override summary = "Change a device.";
  static override description =
    'It prints the current file. An empty value, such as --dns "", removes a setting, and so does --expires never. ' +
    "With --new-key, --new-file, --public-key or --out, Arctic records the file as the one that the device has.";
  static override examples = [
    "arctic devices update phone-1 --group staff,admins",
    "arctic devices update phone-1 --new-key",
    "arctic devices update phone-1 --name anna-phone",
  ];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };
  static override flags = {
    name: nameFlag({
      helpValue: "NAME",
      summary: "New name of the device. Its rules follow, and its file keeps working.",
      exclusive: ["new-key", "public-key"],
    }),
    ...deviceFlags(false),
    "new-key": Flags.boolean({
      summary: "Generate a new key and a complete file. The old file stops working.",
      exclusive: ["public-key"],
    }),
    "new-file": Flags.boolean({
      summary:
        "Hand over the current file for the key that the device has. It lacks the private key, unless --out names the device's present file.",
    }),
    ...renameFlags,
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(DevicesUpdate);
    const flags = { ...given, peer: undefined };
    const { client } = await this.connect(flags);
    const [peers, devices] = await Promise.all([client.allPeers(), client.allDevicesWithEnrolled()]);
    const before = pickEditable(devices, args.device);
    const { etag, public_key } = before;
    const { name = before.name } = flags;
    const keys = flags["new-key"] ? createDeviceKeys() : undefined;
    const fields = { ...deviceFieldsFrom(given, peers), ...(keys && { public_key: keys.public_key }) };
    const isHandedOver = flags["new-file"] || flags.out !== undefined || "public_key" in fields;
    if (Object.keys(fields).length === 0 && !isHandedOver && flags.name === undefined)
      throw usageFailure("there is nothing to change.", "Add --help to see what can be changed.");
    const options = { reinstate: flags.reinstate === true };
    const value = { ...inputOfDevice(before), ...fields };
    const changes: PolicyChange[] =
      name === before.name
        ? [{ type: "device", name, value, ...options }]
        : await renamingOf(client, before, name, value);
    const failover = await sharingChanges(client, peers, given.peer);
    if (
      !(await this.mayChange(client, [...failover, ...changes], flags, { reissued: isHandedOver ? name : undefined }))
    )
      return;
    await shareKeyIfSeveral(client, peers, given.peer);
    const delivery: Delivery = {
      name,
      privateKey: keys?.privateKey,
      keptKey: "public_key" in fields ? undefined : public_key,
      out: flags.out,
      record: isHandedOver ? (device) => client.recordDeviceFile(device) : undefined,
      showsQrCode: outputFormat(flags) === "table",
      print: (value, text) => this.print(flags, value, () => text),
    };
    await this.watchDeviceFiles(client, isHandedOver ? devices.filter((one) => one !== before) : devices);
    const device = await handOver(delivery, async (): Promise<Awaited<ReturnType<typeof client.putDevice>>> => {
      if (name === before.name) return client.ifMatch(etag).putDevice(name, value, options);
      await client.applyChanges(changes, { undo: flags.undo });
      say(`The device ${before.name} is now ${name}.`);
      return client.getDevice(name);
    });
    if (isSuspended(device)) say(`The device ${name} stays suspended. To end that: arctic devices resume ${name}`);
    warnIfReinstated(name, device.reinstated);
    if (device.public_key !== public_key) warn(await gatewayWarnings(client, [before]));
  }
}
