import * as Flags from "@oclif/core/flags";
import { requireWritable } from "../../config/config-file.ts";
import { configFailure } from "../../host/failure.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import type { ClusterSession } from "../../session/session.ts";
import { configEntryOf, saveClient } from "../../session/update-config.ts";
import { keepingSecret } from "../../session/write-outcome.ts";
import { say } from "../../view/output.ts";
import { clientSecretText, printOrRescue } from "../../view/rescue-secret.ts";
import { fields } from "../../view/table.ts";

export default class CredentialsRotate extends ClusterCommand {
  static override summary = "Replace the secret of the cluster's shared credential.";
  static override description =
    "The previous secret works for another 24 hours, so other operators can switch. If the secret may be stolen, add --now: the " +
    "previous secret then stops working immediately. Check arctic peers list and arctic credentials list for changes that you did not make. If " +
    "someone else has already replaced the secret, recover the cluster with its license: arctic license operator-key.";
  static override examples = [
    "arctic credentials rotate --update-config",
    "arctic credentials rotate --update-config --now --yes",
  ];
  static override flags = {
    now: Flags.boolean({ summary: "Invalidate the previous secret immediately instead of after 24 hours." }),
    "update-config": Flags.boolean({ summary: "Save the new secret in the configuration instead of printing it." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(CredentialsRotate);
    const isSaved = flags["update-config"];
    const session = await this.connect(flags);
    if (isSaved) {
      requireWritable(session.configPath);
      await requireSharedClient(session);
    }
    const end = flags.now ? "at once" : "in 24 hours";
    await confirm(`Replace the secret of the shared credential? The previous secret expires ${end}.`, flags);
    const entry = isSaved ? await configEntryOf(session) : undefined;
    const rotated = await keepingSecret((onSecret) =>
      session.client.rotateClusterCredentials(flags.now ? { now: true } : {}, onSecret),
    );
    if (entry !== undefined) saveClient(session, entry, rotated);
    const { client_secret, ...rest } = rotated;
    const text = fields([
      ["client", rotated.client_id],
      ["secret", isSaved ? `saved in ${session.configPath}` : client_secret],
      ["rotated at", rotated.rotated_at],
      ["previous secret", flags.now ? "ended" : `works until ${rotated.previous_accepted_until}`],
    ]);
    if (isSaved) return this.print(flags, { ...rest, config: session.configPath }, () => text);
    printOrRescue(clientSecretText(rotated), () => this.print(flags, rotated, () => text));
    say("Save the secret now: it is not shown again.");
  }
}

/**
 * Throws a Failure if the configured credential is not the shared credential, because the rotated secret would not
 * match it.
 */
async function requireSharedClient(session: ClusterSession): Promise<void> {
  const { cluster } = session;
  if (cluster === undefined) return;
  const { client_id } = await session.client.getClusterCredentials();
  if (client_id === cluster.client_id) return;
  throw configFailure(
    `the configuration uses the credential ${cluster.client_id}, not the shared credential ${client_id}. Nothing was changed.`,
    "Run this with a configuration that uses the shared credential.",
  );
}
