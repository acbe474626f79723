import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { OLD_NAMES } from "../../flags/deprecated.ts";
import { timeFrom } from "../../flags/time-flag.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickCredential } from "../../session/pick.ts";

export default class CredentialsDelete extends ClusterCommand {
  static override summary = "Revoke a client on all peers, permanently.";
  static override description =
    "The peers and clients that it added stay. If its secret was stolen, add --decisions-until with the last time when the " +
    "secret was safe: everything that the client added later is revoked too. A client can be revoked by the client that created " +
    "it, and by that client's creators. Only the operator of the license can revoke the shared client.";
  static override hiddenAliases = OLD_NAMES.credentialsDelete;
  static override examples = [
    "arctic credentials delete bob --yes",
    "arctic credentials delete cli_01JD0000000000000000000000 --decisions-until 2026-03-01T08:00:00Z",
  ];
  static override args = {
    client: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the client." }),
  };
  static override flags = {
    "decisions-until": Flags.string({
      helpValue: "TIME",
      summary: "Also undo what the client decided after this time (RFC 3339, UTC). Default: undo nothing.",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CredentialsDelete);
    const until = timeFrom(flags, "decisions-until");
    const { client } = await this.connect(flags);
    const { client_id } = pickCredential(await client.allCredentials(), args.client);
    const effect = until === undefined ? "" : ` and undo its decisions after ${until}`;
    await confirm(`Revoke the client ${client_id}${effect}? This is permanent.`, flags);
    await client.deleteCredential(client_id, { decisions_until: until });
    this.print(flags, { revoked: client_id }, () => `Revoked ${client_id}.`);
  }
}
