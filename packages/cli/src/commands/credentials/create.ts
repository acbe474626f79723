import * as Flags from "@oclif/core/flags";
import { scopeFlags, scopesFrom } from "../../flags/scopes-flag.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { warnOfClientNamed } from "../../session/pick.ts";
import { keepingSecret } from "../../session/write-outcome.ts";
import { scopesText } from "../../view/credentials.ts";
import { say } from "../../view/output.ts";
import { clientSecretText, printOrRescue } from "../../view/rescue-secret.ts";
import { fields } from "../../view/table.ts";

export default class CredentialsCreate extends ClusterCommand {
  static override summary = "Create a credential for a program, and print its secret.";
  static override description =
    "It needs --role or --scopes, and gets at most the scopes of the credential that creates it. The secret is printed once and cannot be recovered. For a person who uses the CLI, arctic credentials invite is easier.";
  static override examples = [
    "arctic credentials create --name monitoring --scopes peers.read,services.read",
    "arctic credentials create --role viewer --json > monitoring.json",
  ];
  static override flags = {
    name: Flags.string({ helpValue: "NAME", summary: "Name of the credential, which the history shows." }),
    ...scopeFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(CredentialsCreate);
    const scopes = scopesFrom(flags);
    const { client } = await this.connect(flags);
    if (flags.name !== undefined) await warnOfClientNamed(client, flags.name);
    const made = await keepingSecret((onSecret) => client.createCredential({ name: flags.name, scopes }, onSecret));
    const text = fields([
      ["client", made.client_id],
      ["secret", made.client_secret],
      ["scopes", scopesText(made.scopes)],
    ]);
    printOrRescue(clientSecretText(made), () => this.print(flags, made, () => text));
    say("Save the secret now: it is not shown again.");
  }
}
