import type { DeviceInput } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { readName } from "@arctic/core/access";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { shareKeyIfSeveral, sharingChanges } from "../../devices/failover.ts";
import { deviceFieldsFrom, deviceFlags } from "../../devices/flags.ts";
import { type Delivery, handOver } from "../../devices/hand-over.ts";
import { warnIfReinstated } from "../../devices/warnings.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { outputFormat } from "../../oclif/base-command.ts";
import { argReadBy } from "../../oclif/read-flags.ts";

export default class DevicesAdd extends PolicyCommand {
  static override summary = "Let a laptop, a phone or a router join with stock WireGuard.";
  static override description =
    "It prints a file for wg-quick, and its QR code for WireGuard's apps. The private key is generated locally and stored nowhere. The " +
    "device reaches only what rules allow to its name or its groups: `all` leaves devices out.";
  static override examples = [
    "arctic devices add phone-1 --peer hq --group staff",
    "arctic devices add kiosk --peer hq --network 10.9.0.0/24 --out kiosk.conf",
  ];
  static override args = {
    name: argReadBy("the device", readName)({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };
  static override flags = { ...deviceFlags(true), ...dryRunFlags };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(DevicesAdd);
    const flags = { ...given, peer: undefined };
    const { name } = args;
    const options = { reinstate: flags.reinstate === true };
    const { client } = await this.connect(flags);
    const [peers, devices] = await Promise.all([client.allPeers(), client.allDevices()]);
    if (devices.some((one) => one.name === name))
      throw new Failure(EXIT.general, "ALREADY_EXISTS", `the device ${name} exists already.`, {
        next: `Choose another name, or give it a new file with arctic devices update ${name} --new-key.`,
      });
    const keys = flags["public-key"] === undefined ? createDeviceKeys() : undefined;
    const input = { public_key: keys?.public_key, ...deviceFieldsFrom(given, peers) } as DeviceInput;
    const failover = await sharingChanges(client, peers, given.peer);
    if (!(await this.mayChange(client, [...failover, { type: "device", name, value: input, ...options }], flags)))
      return;
    await shareKeyIfSeveral(client, peers, given.peer);
    const delivery: Delivery = {
      name,
      privateKey: keys?.privateKey,
      out: flags.out,
      record: (device) => client.recordDeviceFile(device),
      showsQrCode: outputFormat(flags) === "table",
      print: (value, text) => this.print(flags, value, () => text),
    };
    await this.watchDeviceFiles(client, devices);
    const device = await handOver(delivery, () => client.ifNew().putDevice(name, input, options));
    warnIfReinstated(name, device.reinstated);
  }
}
