import type { Client, Report } from "@arctic/client";
import * as Flags from "@oclif/core/flags";
import { unlessForbidden } from "../access/observe.ts";
import { askMembers, type MemberReply } from "../diagnosis/ask-members.ts";
import { redact } from "../diagnosis/redact.ts";
import { writeNew } from "../host/files.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { pickPeer } from "../session/pick.ts";

export default class Bugreport extends ClusterCommand {
  static override summary = "Collect diagnostic data from the cluster in one file.";
  static override description =
    "The file contains versions, states, plans, firewall rules, routes and recent logs of every peer, or of one with --only. Secrets are left " +
    "out. It does contain the names and addresses of your hosts and networks: review it before you share it. The command needs the viewer role.";
  static override examples = ["arctic bugreport", "arctic bugreport --only gamma --out gamma.txt"];
  static override flags = {
    out: Flags.string({ helpValue: "FILE", summary: "File to create. Default: arctic-bugreport-TIME.txt." }),
    only: Flags.string({ helpValue: "PEER", summary: "Name or id of the only peer to report on." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Bugreport);
    const { client } = await this.connect(flags);
    const all = await client.allPeers();
    const peers = flags.only === undefined ? all : [pickPeer(all, flags.only)];
    const answers = await askMembers(client, peers, sectionsFrom);
    const [servers = [], domains = []] = await Promise.all([
      unlessForbidden(client.allServers()),
      unlessForbidden(client.allDomains()),
    ]);
    const names = [...servers, ...domains].map((item) => JSON.stringify(item));
    const text = reportText(this.config.version, answers, [
      { name: "peers", text: JSON.stringify(all, null, 1) },
      { name: "services", text: JSON.stringify(await client.allServices(), null, 1) },
      ...(names.length > 0 ? [{ name: "names", text: names.join("\n") }] : []),
    ]);
    const out = flags.out ?? `arctic-bugreport-${new Date().toISOString().slice(0, 19).replaceAll(":", "")}.txt`;
    writeNew(out, redact(text), 0o600, "the report");
    const missing = answers.flatMap(({ type, peer }) => (type === "silent" ? [peer.name] : []));
    this.print(flags, { file: out, peers: answers.length - missing.length, missing }, () =>
      [
        `Wrote ${out}. It contains no secrets, but it does contain names and addresses: review it before you share it.`,
        ...(missing.length === 0 ? [] : [`These peers did not answer: ${missing.join(", ")}`]),
      ].join("\n"),
    );
  }
}

type Section = NonNullable<Report["texts"]>[number];

async function sectionsFrom(member: Client): Promise<Section[]> {
  // A peer whose `api_access` is `internal` answers only the first request.
  const [{ texts = [], ...report }, status, metrics] = await Promise.all([
    member.getReport("texts"),
    member.getStatus().then((value) => JSON.stringify(value, null, 1), String),
    member.getMetrics().then((text) => text.replace(/^#.*\n/gm, ""), String),
  ]);
  return [
    { name: "report", text: JSON.stringify(report, null, 1) },
    { name: "status", text: status },
    ...texts,
    { name: "metrics", text: metrics },
  ];
}

function reportText(version: string, answers: readonly MemberReply<Section[]>[], shared: readonly Section[]): string {
  const section = (who: string, { name, text }: Section) => `━━ ${who}: ${name}\n${text.trimEnd()}\n`;
  return [
    `Arctic ${version}, node ${process.versions.node}, ${process.platform}-${process.arch}, ${new Date().toISOString()}\n`,
    ...shared.map((text) => section("cluster", text)),
    ...answers.flatMap((answer) =>
      answer.type === "answer"
        ? answer.value.map((text) => section(answer.peer.name, text))
        : [section(answer.peer.name, { name: "no answer", text: answer.reason })],
    ),
  ].join("\n");
}
