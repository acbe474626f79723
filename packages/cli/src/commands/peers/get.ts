import type { Client, Peer } from "@arctic/client";
import { type LinkSurvey, SURVEYED_GATEWAYS, surveyLinks } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { askMembers } from "../../diagnosis/ask-members.ts";
import { sinceFlag, untilFlag } from "../../flags/time-flag.ts";
import { usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { isPeerDown, pickPeer } from "../../session/pick.ts";
import { linkHistoryText } from "../../view/link-history.ts";
import { peerFields, uplinksText } from "../../view/peers.ts";

export default class PeersGet extends ClusterCommand {
  static override summary = "Show one peer, and the history of its links.";
  static override description =
    "With --since, it adds the round trip, loss, throughput and outages of the peer's uplinks and of its paths. " +
    "Both ends of a path record it for 30 days, so the other gateways answer even while the peer is down.";
  static override examples = [
    "arctic peers get alpha",
    "arctic peers get alpha --since 24h",
    'arctic peers get alpha --since "yesterday 22:00" --until "today 06:00"',
  ];
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the peer." }),
  };
  static override flags = {
    since: sinceFlag({ helpValue: "TIME", summary: "Show the links' history from this time on, such as 24h or 7d." }),
    until: untilFlag({
      helpValue: "TIME",
      summary: "End the history at this time. Default: now.",
      dependsOn: ["since"],
    }),
    all: Flags.boolean({
      summary: `Ask every other gateway instead of ${SURVEYED_GATEWAYS}, and list more outages.`,
      dependsOn: ["since"],
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersGet);
    const { since, until } = flags;
    const showsAll = flags.all === true;
    if (since !== undefined) checkPeriod(since, until);
    const { client } = await this.connect(flags);
    const peers = await client.allPeers();
    const peer = pickPeer(peers, args.peer);
    // Only the peer itself knows its uplinks.
    const asked = peer.has_dataplane && !isPeerDown(peer) ? [peer] : [];
    const [[report], history] = await Promise.all([
      askMembers(client, asked, (member) => member.getReport()),
      since === undefined ? undefined : askHistory(client, peer, peers, { since, until }, showsAll),
    ]);
    const uplinks = report?.type === "answer" ? report.value.uplinks : undefined;
    this.print(flags, { ...peer, uplinks, link_history: history }, (paint) =>
      [
        peerFields(peer, Date.now()),
        uplinks && uplinksText(uplinks),
        history && linkHistoryText(history, showsAll, paint),
      ]
        .filter((section) => section !== undefined)
        .join("\n\n"),
    );
  }
}

function checkPeriod(since: string, until: string | undefined): void {
  if (Date.parse(since) > Date.now()) throw usageFailure(`--since: ${since} is in the future.`, "Try --since 24h.");
  if (until !== undefined && Date.parse(since) > Date.parse(until))
    throw usageFailure(`--since: ${since} is after --until, ${until}.`, "Swap the two.");
}

function askHistory(
  client: Client,
  peer: Peer,
  peers: readonly Peer[],
  period: { readonly since: string; readonly until: string | undefined },
  asksAll: boolean,
): Promise<LinkSurvey> {
  const limit = asksAll ? peers.length : SURVEYED_GATEWAYS;
  return surveyLinks(peer, peers, period, (gateway, query) => client.viaPeer(gateway).getLinkHistory(query), limit);
}
