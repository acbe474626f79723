import type { PolicyChange } from "@arctic/client";
import { expiryChange } from "@arctic/controlplane";
import { isSuspended, SUSPENDED_EXPIRY } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { pickNamed } from "../../access/changes.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { pickEditable } from "../../devices/edits.ts";
import { deviceFieldsFrom } from "../../devices/flags.ts";
import { expiryBeforeSuspension } from "../../devices/old-expiry.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { timeText } from "../../view/format.ts";

export default class DevicesResume extends PolicyCommand {
  static override summary = "Let a suspended device connect again.";
  static override description = "The device's previous expiry is restored.";
  static override examples = ["arctic devices resume phone-1", "arctic devices resume phone-1 --expires 30d"];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };
  static override flags = {
    expires: Flags.string({ helpValue: "TIME", summary: "A new expiry, such as 30d, 2027-03-31 or never." }),
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesResume);
    const given = deviceFieldsFrom({ expires: flags.expires }, []);
    const { client } = await this.connect(flags);
    const devices = await client.allDevicesWithEnrolled();
    const before =
      flags.expires === undefined ? pickNamed("device", devices, args.device) : pickEditable(devices, args.device);
    const { name } = before;
    const renewal = `To renew it: arctic devices update ${name} --expires 30d`;
    if (!isSuspended(before) && before.suspension === undefined)
      throw new Failure(EXIT.general, "CONFLICT", `the device ${name} is not suspended. Nothing was changed.`, {
        next: before.is_expired ? renewal : undefined,
      });
    const kept = (before.suspension ?? before).expires_at;
    const earlier = async () => (kept === SUSPENDED_EXPIRY ? expiryBeforeSuspension(client, before) : kept);
    const expires_at = flags.expires === undefined ? await earlier() : given.expires_at;
    const changes: PolicyChange[] = [
      ...(expires_at === kept ? [] : [expiryChange(before, expires_at)]),
      { type: "suspension", name, value: null },
    ];
    if (!(await this.mayChange(client, changes, flags))) return;
    await client.applyChanges(changes);
    const { is_expired } = await client.getDevice(name);
    this.print(flags, { resumed: name, expires_at, is_expired }, () => {
      if (expires_at === undefined) return `The device ${name} can connect again.`;
      return is_expired
        ? `The device ${name} is no longer suspended, but it expired at ${timeText(expires_at)}. ${renewal}`
        : `The device ${name} can connect again, until ${timeText(expires_at)}.`;
    });
  }
}
