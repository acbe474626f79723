import * as Flags from "@oclif/core/flags";
import { checkedPlan, groupsAt } from "../../compose/access-changes.ts";
import { fileWarnings } from "../../compose/checks.ts";
import { accessFrom, prepare } from "../../compose/prepare.ts";
import { isEqual, planText, planValue } from "../../compose/step-text.ts";
import {
  composeAt,
  composePath,
  credentialsFileFlag,
  fileArgs,
  fileFlag,
  readingFlags,
  sayWarnings,
} from "../../flags/compose-flags.ts";
import { Failure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { beginBatch } from "../../session/clients.ts";
import { say } from "../../view/output.ts";

const DIFFERENT = 2;

export default class ComposeDiff extends ClusterCommand {
  static override summary = "Show what arctic compose apply would change.";
  static override description =
    "Changes nothing. Lists the changed fields, marks the steps that grant access, and says which access between networks opens and closes. Exits with 0 if the cluster matches the file, and with 2 if it does not.";
  static override examples = ["arctic compose diff cluster.yaml"];
  static override args = fileArgs;
  static override flags = {
    file: fileFlag,
    "credentials-file": credentialsFileFlag,
    ...readingFlags,
    prune: Flags.boolean({
      allowNo: true,
      summary: "Also report the items that the file's sections do not list.",
    }),
    "ignore-unreachable": Flags.boolean({ summary: "Skip peers that cannot be reached." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ComposeDiff);
    // The agent judges a file by the changes that earlier applies have made.
    beginBatch("compose apply");
    const path = composePath(args, flags);
    const compose = await composeAt(path, flags, (file) => groupsAt(file, flags));
    sayWarnings(fileWarnings(compose), flags);
    const access = accessFrom(flags, { isConfigSaved: false, credentialsPath: flags["credentials-file"] });
    const options = { isPruning: flags.prune === true, isIgnoringUnreachable: flags["ignore-unreachable"] };
    const prepared = await prepare(compose, access, options);
    const plan = await checkedPlan(prepared).catch((error: unknown) => {
      if (!(error instanceof Failure)) throw error;
      say(`Warning: arctic compose apply would fail: ${error.message}`);
      return prepared.plan;
    });
    this.print(flags, planValue(plan), () => planText(plan));
    if (!isEqual(plan)) process.exitCode = DIFFERENT;
  }
}
