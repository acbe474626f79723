import { DEFAULT_DEVICE_MTU } from "@arctic/core/access";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { settingsFlags, settingsFrom } from "../../devices/flags.ts";
import { fields } from "../../view/table.ts";

export default class DevicesDefaults extends PolicyCommand {
  static override summary = "Show or set the routes, DNS, endpoint and MTU of all devices' files.";
  static override description =
    'A device with a setting of its own keeps that setting. An empty value, such as --dns "", removes a default. ' +
    "The CLI lists the files that a change makes outdated.";
  static override examples = [
    "arctic devices defaults",
    "arctic devices defaults --dns 10.1.0.53 --search-domains corp.example --endpoint vpn.example.com:51830",
  ];
  static override flags = { ...settingsFlags, ...dryRunFlags };

  async run(): Promise<void> {
    const { flags } = await this.parse(DevicesDefaults);
    const changes = settingsFrom(flags);
    const { client } = await this.connect(flags);
    let defaults = await client.getDeviceDefaults();
    if (Object.keys(changes).length > 0) {
      const { etag, ...kept } = defaults;
      if (!(await this.mayChange(client, [{ type: "device_defaults", value: { ...kept, ...changes } }], flags))) return;
      await this.watchDeviceFiles(client);
      defaults = await client.ifMatch(etag).putDeviceDefaults({ ...kept, ...changes });
    }
    this.print(flags, defaults, () =>
      fields([
        ["routes", defaults.routes?.join(",") ?? "auto"],
        ["dns", defaults.dns?.join(",") ?? "none"],
        ["search domains", defaults.search_domains?.join(",") ?? "none"],
        ["endpoint", defaults.endpoint ?? "as each gateway announces"],
        ["mtu", String(defaults.mtu ?? DEFAULT_DEVICE_MTU)],
      ]),
    );
  }
}
