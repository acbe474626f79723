import { parseScope, SCOPES, type Scope } from "@arctic/agent/client";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { scopesText } from "../../view/credentials.ts";
import { say } from "../../view/output.ts";
import { fields } from "../../view/table.ts";

export default class CredentialsCreate extends ClusterCommand {
  static override summary = "Create a client for a person or a program.";
  static override description =
    "It gets at most the scopes of the client that creates it. The secret is printed once and cannot be recovered.";
  static override examples = [
    "arctic credentials create --scopes peers.read,services.read",
    "arctic credentials create --json > monitoring.json",
  ];
  static override flags = {
    scopes: Flags.string({
      helpValue: "SCOPES",
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ",",
      summary: `Scopes of the client, separated by commas: ${SCOPES.join(", ")}. Default: all scopes of the caller.`,
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(CredentialsCreate);
    const scopes = flags.scopes?.map(scopeFrom);
    const { client } = await this.connect(flags);
    const made = await client.createCredential({ scopes });
    this.print(flags, made, () =>
      fields([
        ["client", made.client_id],
        ["secret", made.client_secret],
        ["scopes", scopesText(made.scopes)],
      ]),
    );
    say("Save the secret now: it is not shown again.");
  }
}

function scopeFrom(text: string): Scope {
  const scope = parseScope(text.trim().toLowerCase());
  if (scope !== undefined) return scope;
  throw usageFailure(`--scopes has an unknown scope: "${text}".`, `Scopes: ${SCOPES.join(", ")}`);
}
