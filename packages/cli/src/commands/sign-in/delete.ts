import { countText } from "@arctic/client/portable";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";
import { oneLine } from "../../view/table.ts";

export default class SignInDelete extends PolicyCommand {
  static override summary = "End the sign-in, and lock all enrolled devices out.";
  static override description = "Blocks stay, and so do the rules that name the delegated groups.";
  static override examples = ["arctic sign-in delete --yes"];
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(SignInDelete);
    const { client } = await this.connect(flags);
    const { delegation, device_count } = await client.getSignIn();
    if (delegation === undefined)
      throw new Failure(EXIT.general, "NOT_FOUND", "there is no delegation, so nobody can sign in.");
    const devices = countText(device_count, "enrolled device");
    const question = oneLine(`End the sign-in with ${delegation.issuer}, and lock out ${devices}?`);
    if (!(await this.mayChange(client, [{ type: "delegation", value: null }], flags, { question }))) return;
    await awaitRemoval(client.ifMatch(delegation.etag).deleteDelegation());
    this.print(flags, { deleted: "delegation", device_count }, () => `Ended the sign-in, and locked out ${devices}.`);
  }
}
