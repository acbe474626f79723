import { inputOfDevice } from "@arctic/client";
import { isSuspended } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { expiryBeforeSuspension, pickEditable } from "../../devices/edits.ts";
import { deviceFieldsFrom } from "../../devices/flags.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { timeText } from "../../view/format.ts";

export default class DevicesResume extends ClusterCommand {
  static override summary = "Let a suspended device connect again.";
  static override description = "The device gets back the expiry that it had, which the CLI reads from the history.";
  static override examples = ["arctic devices resume phone-1", "arctic devices resume phone-1 --expires 30d"];
  static override args = {
    device: Args.string({ required: true, ignoreStdin: true, description: "Name of the device." }),
  };
  static override flags = {
    expires: Flags.string({ helpValue: "TIME", summary: "A new expiry, such as 30d, 2027-03-31 or never." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevicesResume);
    const given = deviceFieldsFrom({ expires: flags.expires }, []);
    const { client } = await this.connect(flags);
    const before = pickEditable(await client.allDevicesWithEnrolled(), args.device);
    const { name, etag } = before;
    const renewal = `To renew it: arctic devices update ${name} --expires 30d`;
    if (!isSuspended(before))
      throw new Failure(EXIT.general, "CONFLICT", `the device ${name} is not suspended. Nothing was changed.`, {
        next: before.is_expired ? renewal : undefined,
      });
    const expires_at = flags.expires === undefined ? await expiryBeforeSuspension(client, before) : given.expires_at;
    const { is_expired } = await client.ifMatch(etag).putDevice(name, { ...inputOfDevice(before), expires_at });
    this.print(flags, { resumed: name, expires_at, is_expired }, () => {
      if (expires_at === undefined) return `The device ${name} can connect again.`;
      return is_expired
        ? `The device ${name} is no longer suspended, but it expired at ${timeText(expires_at)}. ${renewal}`
        : `The device ${name} can connect again, until ${timeText(expires_at)}.`;
    });
  }
}
