import { RESOURCES } from "@arctic/controlplane";
import { ulidOf } from "@arctic/core";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { planEffectLines } from "../../access/preview.ts";
import { currentCluster, type KnownCluster, pickCluster } from "../../config/config.ts";
import { confirmUndoing, undoFlags, undoneLines } from "../../history/undo.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { confirm } from "../../host/prompt.ts";
import { readRootKey } from "../../license/root-key.ts";
import { carryOutMerge } from "../../merge/carry-out.ts";
import { type MergePlan, planMerge } from "../../merge/plan.ts";
import { type Contact, contactOf, readSide } from "../../merge/side.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { namesText } from "../../session/file-watch.ts";
import { type ClusterSession, givenAuth } from "../../session/session.ts";
import { savePeers } from "../../session/update-config.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class ClusterMerge extends ClusterCommand {
  static override summary = "Merge the current cluster with another one.";
  static override description =
    "The older cluster keeps its id and its credentials, and gets the hosts and the whole policy of the " +
    "younger one. You need an admin's credential for each cluster, and either the same license or the younger one's license key. Overlapping networks and " +
    "clashing names are refused before anything changes. Exits with 6 if the merge stops halfway: run it again to continue.";
  static override examples = ["arctic cluster merge north --dry-run", "arctic cluster merge north --yes"];
  static override args = {
    cluster: Args.string({
      required: true,
      ignoreStdin: true,
      description: "Name or id of the other cluster in the configuration.",
    }),
  };
  static override flags = {
    "dry-run": Flags.boolean({ summary: "Check the merge, show its plan and change nothing." }),
    ...undoFlags,
    "license-key": Flags.string({
      helpValue: "FILE",
      summary: "The younger cluster's key from arctic init. Its hosts then move to the older cluster's license.",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ClusterMerge);
    const key = flags["license-key"] === undefined ? undefined : readRootKey(flags["license-key"]);
    const session = await this.connect(flags);
    const { config } = session;
    const named = config.clusters[pickCluster(config, args.cluster)] as KnownCluster;
    if (named === session.cluster)
      throw usageFailure(`${args.cluster} is the current cluster.`, "Name the other one: see arctic config list.");
    const isConfigured = session.cluster !== undefined && givenAuth(flags) === undefined;
    const own = isConfigured
      ? await contactOf(currentCluster(config) as KnownCluster, config, flags)
      : { client: session.client, clusterId: (await session.client.getIdentity()).cluster_id };
    const other = await contactOf(named, config, flags);
    if (own.clusterId === other.clusterId) {
      // A credential works only in the cluster that it was configured for.
      const survivor = other.clusterId === named.cluster_id ? other : own;
      const members = new Set<string>((await survivor.client.allPeers()).map(({ id }) => id));
      const silent = [named, session.cluster]
        .flatMap((one) => one?.peers ?? [])
        .find(({ peer_id }) => !members.has(peer_id));
      if (silent !== undefined)
        throw new Failure(EXIT.connection, "CONNECTION", `${silent.name} has not moved, and does not answer.`, {
          next: "Start its agent, and run the same command again.",
        });
      if (!flags["dry-run"]) await saveMembers(session, survivor);
      const outcome = { cluster_id: survivor.clusterId, changes: [], hosts: [], is_merged: true };
      return this.print(flags, outcome, () => `The hosts are in one cluster already: ${survivor.clusterId}.`);
    }

    const [older, younger] = ulidOf(own.clusterId) < ulidOf(other.clusterId) ? [own, other] : [other, own];
    const readPlan = async () => planMerge(await readSide(older, config), await readSide(younger, config), key);
    const plan = await readPlan();
    if (flags["dry-run"]) return this.print(flags, { ...summaryOf(plan), is_merged: false }, () => planText(plan));
    say(planText(plan));
    const undo = await confirmUndoing(plan.undoes, flags, `Delete or rename those items in ${plan.younger.name}`);
    await confirm(oneLine(`Merge ${plan.younger.name} into ${plan.older.name}? This cannot be undone.`), flags);
    // Somebody may have removed access while the question was open.
    if (!flags.yes && JSON.stringify(summaryOf(await readPlan())) !== JSON.stringify(summaryOf(plan)))
      throw new Failure(EXIT.general, "CONFLICT", "a cluster has changed since the plan was shown.", {
        next: "Nothing was changed. Run the command again.",
      });
    // Save the hosts that have yet to move, so that a repetition finds them.
    const waiting = plan.moves.map(({ host }) => host);
    if (waiting.length > 0) savePeers({ ...session, cluster: config.clusters[younger.clusterId] }, waiting);
    await this.watchDeviceFiles(older.client, [...plan.older.devices, ...plan.younger.devices]);
    await carryOutMerge(plan, undo);
    await saveMembers(session, older);
    this.print(flags, { ...summaryOf(plan), is_merged: true }, () =>
      oneLine(`Merged ${plan.younger.name} into ${plan.older.name} (${plan.older.id}).`),
    );
  }
}

/** Saves the hosts under the surviving cluster, which removes the other cluster from the configuration. */
async function saveMembers(session: ClusterSession, { client, clusterId }: Contact): Promise<void> {
  savePeers({ ...session, cluster: session.config.clusters[clusterId] }, await client.allPeers());
}

function summaryOf({ older, younger, changes, approvals, moves, notes, undoes, effects }: MergePlan) {
  return {
    cluster_id: older.id,
    merged_cluster_id: younger.id,
    changes,
    approved_services: approvals.map(({ id, name, etag }) => ({ id, name, etag })),
    hosts: moves.map(({ host }) => ({ peer_id: host.id, name: host.name })),
    undoes,
    effects,
    notes,
  };
}

function planText({
  older,
  younger,
  changes,
  approvals,
  moves,
  notes,
  undoes,
  effects,
  licenseKey,
}: MergePlan): string {
  const named = changes.filter((change) => "name" in change).filter((change) => !("if_match" in change));
  const rows = [
    { label: "hosts", items: moves.map(({ host }) => host) },
    ...Object.values(RESOURCES).map(({ change, label, isLock }) => ({
      label: isLock ? `${label} of` : label,
      items: named.filter((one) => one.type === change),
    })),
    { label: "approvals of", items: approvals },
  ];
  const warnings = [
    ...notes,
    ...undoneLines(undoes).map((line) => `In ${older.name}, ${line}`),
    ...(licenseKey
      ? [
          `The hosts of ${younger.name} move to the license of ${older.name}. Their old license key and backups can then no longer be used for recovery.`,
        ]
      : []),
    `The credentials, open tickets and history of ${younger.name} end. Invite its operators again: arctic credentials invite --name NAME --role operator`,
  ];
  const lines = [
    `The older cluster stays: ${older.name} (${older.id}). It gets from ${younger.name} (${younger.id}):`,
    ...rows.filter(({ items }) => items.length > 0).map(({ label, items }) => `  +  ${label}: ${namesText(items)}`),
    ...Object.values(RESOURCES)
      .filter(({ settingId, change }) => settingId && changes.some(({ type }) => type === change))
      .map(({ label }) => `  +  ${label}`),
    ...(effects === undefined ? [] : planEffectLines(effects)),
    ...warnings.map((text) => `  !  ${text}`),
  ];
  return lines.map((line) => oneLine(line)).join("\n");
}
