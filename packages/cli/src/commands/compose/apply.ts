import { dirname, isAbsolute, join } from "node:path";
import { countText } from "@arctic/client/portable";
import { shortNames } from "@arctic/controlplane";
import type { License } from "@arctic/core";
import * as Flags from "@oclif/core/flags";
import { unlessForbidden } from "../../access/observe.ts";
import { effectLines } from "../../access/preview.ts";
import { warnOfOutdated, warnOfProblems } from "../../access/view.ts";
import { checkedPlan, groupsAt } from "../../compose/access-changes.ts";
import { type Applied, applyPlan } from "../../compose/apply.ts";
import { checkLimits, fileWarnings, planWarnings } from "../../compose/checks.ts";
import type { Plan } from "../../compose/plan.ts";
import { isAccessStep } from "../../compose/policy/plan.ts";
import { accessFrom, type Prepared, prepare } from "../../compose/prepare.ts";
import type { Compose } from "../../compose/schema.ts";
import { isEqual, planText, planValue, stepValue } from "../../compose/step-text.ts";
import {
  composeAt,
  composePath,
  credentialsFileFlag,
  fileArgs,
  fileFlag,
  readingFlags,
  sayWarnings,
} from "../../flags/compose-flags.ts";
import { confirmUndoing, undoFlags } from "../../history/undo.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { confirm } from "../../host/prompt.ts";
import { readLicense } from "../../license/license-file.ts";
import { reportResolvers } from "../../names/state.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { licenseKeyFlag, licenseKeyPath } from "../../session/bootstrap.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class ComposeApply extends ClusterCommand {
  static override summary = "Change the cluster to match a compose file.";
  static override description = [
    "Bootstraps new hosts, adds them to the cluster, changes networks, devices and rules in one transaction, changes services, and waits until all peers have the new",
    "state. If it is interrupted, run it again: it continues from there. It never deletes peers. If a section of the file lacks an item that",
    "the cluster has, it needs --prune or --no-prune. It undoes a deletion or restriction that somebody else made only if you confirm that, or name it with --undo. The secret of a new cluster is issued once, so a bootstrap needs --save-config or --credentials-file.",
    `\${NAME} in the file stands for an environment variable. Exits with 6 if it skipped a revoked device key, a group that is not delegated, or a step that needs a peer that is down, or if --ignore-unreachable skipped something.`,
  ].join(" ");
  static override examples = [
    "arctic compose apply cluster.yaml --save-config",
    "arctic compose apply cluster.yaml --license-file license.json --credentials-file credentials.yaml",
    "arctic compose apply cluster.yaml --prune --dry-run",
  ];
  static override args = fileArgs;
  static override flags = {
    file: fileFlag,
    "license-key": licenseKeyFlag,
    "license-file": Flags.string({
      helpValue: "FILE",
      summary: "License to use instead of the one in the compose file.",
    }),
    "save-config": Flags.boolean({ summary: "Save a new cluster in the configuration and make it the current one." }),
    "credentials-file": credentialsFileFlag,
    "dry-run": Flags.boolean({ summary: "Show the plan and change nothing." }),
    prune: Flags.boolean({
      allowNo: true,
      summary: "Delete the items that the file's sections do not list, after a confirmation. --no-prune keeps them.",
    }),
    "ignore-unreachable": Flags.boolean({ summary: "Skip peers that cannot be reached." }),
    ...undoFlags,
    "fail-on-undo": Flags.boolean({
      summary: "Even on a terminal or in a dry run, fail if the file would undo a change that --undo does not name.",
    }),
    ...readingFlags,
    "skip-validate": Flags.boolean({ summary: "Skip the warnings and the check of the license's limits." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ComposeApply);
    const path = composePath(args, flags);
    const compose = await composeAt(path, flags, (file) => groupsAt(file, flags));
    const isValidating = !flags["skip-validate"];
    if (isValidating) sayWarnings(fileWarnings(compose), flags);
    const access = accessFrom(flags, {
      isConfigSaved: flags["save-config"] && !flags["dry-run"],
      credentialsPath: flags["credentials-file"],
    });
    const options = { isPruning: flags.prune === true, isIgnoringUnreachable: flags["ignore-unreachable"] };
    const prepared = await prepare(compose, access, options);
    const plan = await checkedPlan(prepared);
    const mayUndo = (yes: boolean) =>
      confirmUndoing(plan.undoes ?? [], { undo: flags.undo, yes }, "Make the same change in the file");
    if (flags["fail-on-undo"]) await mayUndo(true);
    if (flags.strict && isValidating && !flags.prune) sayWarnings(planWarnings(plan), flags);
    if (flags["dry-run"]) {
      if (plan.blocked.size > 0) process.exitCode = EXIT.partial;
      return this.print(flags, planValue(plan), () => planText(plan));
    }

    if (flags.prune === undefined) requireAllListed(plan, compose);
    const isBootstrapping = plan.steps.some((step) => step.type === "bootstrap");
    if (isBootstrapping && !access.store.canSave) {
      throw usageFailure(
        "this bootstraps a host, and there is no place to save the secret of the new credential.",
        "Add --save-config or --credentials-file FILE. Nothing was changed.",
      );
    }
    const licenseFile = isBootstrapping ? licensePath(compose, path, flags["license-file"]) : undefined;
    const license = licenseFile === undefined ? undefined : readLicense(licenseFile);
    const keyPath = licenseFile && licenseKeyPath(flags["license-key"], licenseFile);
    if (isValidating) await checkLicense(prepared, license);
    if (!isEqual(plan) || plan.unreachable.length > 0) say(planText(plan));
    const undo = await mayUndo(flags.yes);
    const pruned = plan.steps.filter((step) => step.type === "delete_service" && step.why !== "moved").length;
    if (pruned > 0) await confirm(`Delete ${countText(pruned, "service")} that the file does not list?`, flags);
    const removed = plan.steps.filter((step) =>
      step.type === "delete_rule" ? step.why !== "revoked" : ["delete_network", "delete_device"].includes(step.type),
    ).length;
    if (removed > 0) await confirm(`Delete ${removed} of the networks, devices and rules?`, flags);
    const unnamed = plan.steps.filter(({ type }) => type === "delete_server" || type === "delete_domain").length;
    if (unnamed > 0) await confirm(`Delete ${unnamed} of the named servers and forwarded domains?`, flags);
    const locksPeopleOut = plan.access.locked_out.some(({ person }) => person !== undefined);
    if (locksPeopleOut) await confirm("Lock out devices that people have enrolled?", flags);
    this.saidEffects = effectLines(plan.access);
    if (isBootstrapping) access.store.requireWritable();
    if (prepared.hub !== undefined && !isEqual(plan)) await this.watchDeviceFiles(prepared.hub.client);
    const applied = await applyPlan(prepared, { access, license, licenseKeyPath: keyPath, undo, ...options });
    if (prepared.hub !== undefined && plan.steps.some(isAccessStep)) {
      await warnOfOutdated(prepared.hub.client);
      warnOfProblems((await unlessForbidden(prepared.hub.client.allRules())) ?? []);
    }
    if (prepared.hub !== undefined && plan.steps.some(({ type }) => type === "put_server" || type === "put_domain"))
      await reportResolvers(prepared.hub.client, prepared.observed.access ?? {});
    this.print(
      flags,
      appliedValue(applied),
      () => appliedText(applied, plan, options.isPruning && !compose.omitsServices) + downText(applied),
    );
    if (applied.failed.length > 0) process.exitCode = EXIT.partial;
  }
}

/** Throws a Failure if the cluster has items that the file's sections lack. Only the author knows whether they were removed. */
function requireAllListed({ access, unlisted }: Plan, { omitsServices }: Compose): void {
  const titles = [...access.unlisted, ...(omitsServices ? [] : unlisted.map(({ name }) => `service ${name}`))];
  if (titles.length === 0) return;
  throw new Failure(
    EXIT.general,
    "NOT_IN_FILE",
    oneLine(`the cluster has more than the file: ${shortNames(titles)}.`),
    {
      next: "Nothing was changed. Add --prune to delete what the file does not list, or --no-prune to keep it.",
      details: { unlisted: titles },
    },
  );
}

/** Checks the file against the license of the existing cluster, or against the given license if the cluster is new. */
async function checkLicense({ compose, observed, hub }: Prepared, given: License | undefined): Promise<void> {
  const license = hub === undefined ? given : (await hub.client.getStatus()).license;
  if (license !== undefined) checkLimits(compose, observed, license);
}

/** Returns the path of the license. A relative path in the compose file is resolved against that file's directory. */
function licensePath(compose: Compose, file: string, given: string | undefined): string {
  if (given !== undefined) return given;
  if (compose.license === undefined) {
    throw usageFailure(
      `${file} specifies no license, and a bootstrap needs one.`,
      "Add --license-file FILE. Without a license, first form the cluster with arctic init, arctic peers invite and arctic join. Nothing was changed.",
    );
  }
  return isAbsolute(compose.license) ? compose.license : join(dirname(file), compose.license);
}

function appliedValue(applied: Applied) {
  return {
    cluster_id: applied.clusterId,
    changed: applied.done.length > 0,
    done: applied.done.map(stepValue),
    failed: applied.failed,
    ...(applied.down.length > 0 ? { down: applied.down } : {}),
  };
}

function downText({ down, failed }: Applied): string {
  const lines = down.map(
    (peer) => `\n${peer} is down. It gets the cluster's networks, devices and rules when it is back.`,
  );
  return lines.join("") + (down.length > 0 && failed.length > 0 ? " Then apply the file again." : "");
}

function appliedText({ done, failed }: Applied, { unlisted, access }: Plan, isPruning: boolean): string {
  if (failed.length > 0) {
    const lines = failed.map(({ text, reason }) => `\n  ${text}: ${reason}`);
    return `Done: ${countText(done.length, "step")}. Skipped:${lines.join("")}`;
  }
  if (access.unlisted.length > 0) {
    const made = done.length === 0 ? "Nothing to do." : `Done: ${countText(done.length, "step")}.`;
    const more = access.unlisted.length > 3 ? ` and ${access.unlisted.length - 3} more` : "";
    return `${made} Still in force, although not in the file: ${access.unlisted.slice(0, 3).join(", ")}${more}. Add --prune to delete what the file does not list.`;
  }
  const result =
    done.length === 0
      ? "Nothing to do: the cluster matches the file."
      : `Done: ${countText(done.length, "step")}. The cluster matches the file.`;
  if (isPruning || unlisted.length === 0) return result;
  return `${result} It also has ${countText(unlisted.length, "service")} that the file does not list.`;
}
