import * as Flags from "@oclif/core/flags";
import type { KnownCluster } from "../../config/config.ts";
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
    "If the configuration has the shared credential, the CLI saves the new secret there. The previous secret works for another 24 hours, so other operators can switch. If the secret may be stolen, add --now: the " +
    "previous secret then stops working immediately. Check arctic peers list and arctic credentials list for changes that you did not make. If " +
    "someone else has already replaced the secret, recover the cluster with its license: arctic license operator-key.";
  static override examples = ["arctic credentials rotate", "arctic credentials rotate --update-config --now --yes"];
  static override flags = {
    now: Flags.boolean({ summary: "Invalidate the previous secret immediately instead of after 24 hours." }),
    "update-config": Flags.boolean({
      allowNo: true,
      summary: "Only save the new secret in the configuration, and do not print it. --no-update-config only prints it.",
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(CredentialsRotate);
    const session = withClusterOfCredential(await this.connect(flags));
    const isSaved = await shouldSave(session, flags["update-config"]);
    if (isSaved) requireWritable(session.configPath);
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
      ["secret", flags["update-config"] ? `saved in ${session.configPath}` : client_secret],
      ["rotated at", rotated.rotated_at],
      ["previous secret", flags.now ? "ended" : `works until ${rotated.previous_accepted_until}`],
    ]);
    if (flags["update-config"]) return this.print(flags, { ...rest, config: session.configPath }, () => text);
    printOrRescue(clientSecretText(rotated), () => this.print(flags, rotated, () => text));
    say(isSaved ? `The secret is saved in ${session.configPath}.` : "Save the secret now: it is not shown again.");
  }
}

/** With `--url`, the session names no cluster, although its credential may come from the configuration. */
function withClusterOfCredential(session: ClusterSession): ClusterSession {
  const { auth, config, cluster } = session;
  const isUsed = ({ client_id }: KnownCluster) => auth.type === "credentials" && auth.clientId === client_id;
  return { ...session, cluster: cluster ?? Object.values(config.clusters).find(isUsed) };
}

/**
 * By default, the secret is saved if the configuration has the shared credential. Throws a Failure if the flag asks to save it
 * in place of another credential's secret.
 */
async function shouldSave({ cluster, client }: ClusterSession, flag: boolean | undefined): Promise<boolean> {
  if (cluster === undefined || flag === false) return flag === true;
  const { client_id } = await client.getClusterCredentials();
  if (client_id === cluster.client_id) return true;
  if (flag === undefined) return false;
  throw configFailure(
    `the configuration uses the credential ${cluster.client_id}, not the shared credential ${client_id}. Nothing was changed.`,
    "Run this with a configuration that uses the shared credential.",
  );
}
