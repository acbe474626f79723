import { accessFaults } from "../diagnosis/access-faults.ts";
import { askMembers } from "../diagnosis/ask-members.ts";
import { type Diagnosis, diagnose } from "../diagnosis/diagnose.ts";
import { EXIT } from "../host/failure.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import type { Color, Paint } from "../view/color.ts";
import { countText } from "../view/format.ts";

export default class Doctor extends ClusterCommand {
  static override summary = "Find what is wrong in the cluster, and what to do about it.";
  static override description =
    "Every peer checks itself and its host: links, clock, license, disk, firewalls, routing and the path to other peers. Exit codes: " +
    "0 nothing has to be done, 1 something is wrong, 6 some peers did not answer.";
  static override examples = ["arctic doctor", "arctic doctor --json"];

  async run(): Promise<void> {
    const { flags } = await this.parse(Doctor);
    const { client } = await this.connect(flags);
    const [peers, services] = await Promise.all([client.allPeers(), client.allServices()]);
    const answers = await askMembers(client, peers, (member) => member.getReport("host"));
    const diagnoses = diagnose(answers, services, await accessFaults(client, services));
    this.print(flags, { peers: answers.length, diagnoses }, (paint) => doctorText(answers.length, diagnoses, paint));
    if (answers.some(({ type }) => type === "silent")) process.exitCode = EXIT.partial;
    else if (diagnoses.some(({ severity }) => severity !== "note")) process.exitCode = EXIT.general;
  }
}

const COLORS: Readonly<Record<Diagnosis["severity"], Color | undefined>> = {
  failing: "red",
  warning: "yellow",
  note: undefined,
};

function doctorText(peers: number, diagnoses: readonly Diagnosis[], paint: Paint): string {
  if (diagnoses.length === 0) return `${countText(peers, "peer")} checked. Nothing is wrong.`;
  return diagnoses
    .map(({ peer, severity, text }) => `${paint(COLORS[severity], severity.padEnd(7))}  ${peer ?? "cluster"}: ${text}`)
    .join("\n");
}
