import * as Flags from "@oclif/core/flags";
import { watch, watchFlags } from "../../flags/watch-flags.ts";
import { withFormerNames } from "../../history/configuration.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { cacheNames } from "../../session/name-cache.ts";
import { isEnded } from "../../session/pick.ts";
import { savePeers } from "../../session/update-config.ts";
import { openTickets, ticketsTable } from "../../ticket/open-tickets.ts";
import { peersTable } from "../../view/peers.ts";

export default class PeersList extends ClusterCommand {
  static override summary = "List the peers of the cluster.";
  static override description = "An asterisk marks the peer that answers.";
  static override examples = ["arctic peers list", "arctic peers list --remote --json", "arctic peers list --watch"];
  static override flags = {
    local: Flags.boolean({ summary: "Show only the peer that answers.", exclusive: ["remote"] }),
    remote: Flags.boolean({ summary: "Show only the other peers." }),
    all: Flags.boolean({ summary: "Include open tickets, and peers that left or were revoked." }),
    ...watchFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(PeersList);
    const session = await this.connect(flags);
    await watch(flags, async () => {
      const all = await session.client.allPeers();
      savePeers(session, all);
      cacheNames(session, { peers: all });
      const peers = all.filter(
        (peer) => (!flags.local || peer.is_local) && (!flags.remote || !peer.is_local) && (flags.all || !isEnded(peer)),
      );
      const named = peers.some(isEnded) ? await withFormerNames(session.client, peers) : peers;
      const tickets = flags.all && !flags.local ? await openTickets(session.client, "peer") : undefined;
      this.print(
        flags,
        { peers, tickets },
        (paint) => peersTable(named, Date.now(), paint) + ticketsTable(tickets ?? []),
      );
    });
  }
}
