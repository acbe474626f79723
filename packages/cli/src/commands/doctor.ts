import type { Device } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { type ClusterProblem, onlyBareAddress, problemsOf } from "@arctic/controlplane";
import { commandText } from "@arctic/core/faults";
import { askMembers } from "../diagnosis/ask-members.ts";
import { missingText, readCluster } from "../history/configuration.ts";
import { EXIT } from "../host/failure.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { NEW_FILE_ADVICE, namesText } from "../session/file-watch.ts";
import type { Color, Paint } from "../view/color.ts";
import { findingText, say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export default class Doctor extends ClusterCommand {
  static override summary = "Find what is wrong in the cluster, and what to do about it.";
  static override description =
    "It lists the problems of arctic status, but queries every peer directly, and adds notes about each host. Exit codes: " +
    "0 no action is needed, 1 something is wrong, 6 some peers did not answer.";
  static override examples = ["arctic doctor", "arctic doctor --json"];

  async run(): Promise<void> {
    const { flags } = await this.parse(Doctor);
    const { client } = await this.connect(flags);
    const { missing, ...cluster } = await readCluster(client);
    // Each peer publishes its faults, so it need not run a host check now.
    const answers = await askMembers(client, cluster.peers, (member) => member.getReport("state"));
    const reports = answers.flatMap((answer) => (answer.type === "answer" ? answer.value : []));
    const problems = problemsOf({ ...cluster, reports, silent: answers.filter((answer) => answer.type === "silent") });
    const diagnoses = problems.map((one) => ({
      ...one,
      peer: one.subject.type === "peer" ? one.subject.name : undefined,
    }));
    const value = { peers: answers.length, diagnoses, not_checked: missing };
    this.print(flags, value, (paint) => doctorText(answers.length, diagnoses, paint));
    const lockedOut = cluster.devices?.filter(hasOldGatewayKey) ?? [];
    if (lockedOut.length > 0)
      say(oneLine(`Warning: the gateway has a new key, so ${namesText(lockedOut)} cannot connect. ${NEW_FILE_ADVICE}`));
    const hub = onlyBareAddress(cluster.peers);
    if (hub !== undefined)
      say(
        oneLine(
          `Note: the other members can dial only ${hub.name}, which has no DNS name, so they would lose contact if its address changed. To give it one: ${commandText(["arctic", "peers", "update", hub.name])} --address NAME:8080`,
        ),
      );
    if (missing.length > 0) say(`Not checked: ${missingText(missing)}.`);
    if (answers.some(({ type }) => type === "silent")) process.exitCode = EXIT.partial;
    else if (diagnoses.some(({ severity }) => severity !== "note")) process.exitCode = EXIT.general;
  }
}

function hasOldGatewayKey({ file_status }: Device): boolean {
  return file_status?.reasons.some(({ code }) => code === "gateway_key_changed") === true;
}

const COLORS: Readonly<Record<ClusterProblem["severity"], Color | undefined>> = {
  failing: "red",
  warning: "yellow",
  note: undefined,
};

function doctorText(peers: number, diagnoses: readonly ClusterProblem[], paint: Paint): string {
  if (diagnoses.length === 0) return `${countText(peers, "peer")} checked. Nothing is wrong.`;
  return diagnoses
    .map((one) => `${paint(COLORS[one.severity], one.severity.padEnd(7))}  ${findingText(one, 9)}`)
    .join("\n");
}
