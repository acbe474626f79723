import { isId } from "@arctic/core";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { unlessForbidden } from "../../access/observe.ts";
import { warnIfKeyIsShared } from "../../devices/failover.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { warnOfDnsClients, warnOfLostFiles } from "../../session/losses.ts";
import { isPeerDown, pickPeer, withName } from "../../session/pick.ts";
import { clientWithout } from "../../session/session.ts";
import { savePeers } from "../../session/update-config.ts";
import { findTicket, openTickets, withdraw } from "../../ticket/open-tickets.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class PeersDelete extends ClusterCommand {
  static override summary = "Revoke a peer permanently, or withdraw its ticket.";
  static override description =
    "Closes its connections, ends its services and blocks its id. The host can only come back as a new peer. All peers see the reason, " +
    "and so does the revoked one. To let a peer leave by itself, use arctic peers remove-self.";
  static override examples = [
    "arctic peers delete gamma --yes",
    "arctic peers delete gamma --reason 'stolen from rack 4'",
  ];
  static override flags = {
    reason: Flags.string({ helpValue: "TEXT", summary: "Reason, visible to all peers." }),
  };
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the peer." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersDelete);
    const session = await this.connect(flags);
    const { client } = session;
    const peers = await client.allPeers();
    const isPeer = peers.some(({ id }) => id === args.peer) || withName(peers, args.peer).length > 0;
    // A shared ticket is not listed once it has expired, but can still be withdrawn.
    const shared = isId("cli", args.peer) ? ({ id: args.peer, type: "peer", networks: [] } as const) : undefined;
    const ticket = isPeer ? undefined : (shared ?? findTicket(await openTickets(client, "peer"), args.peer));
    if (ticket !== undefined) {
      const { value, text } = await withdraw(client, ticket, flags);
      return this.print(flags, value, () => oneLine(text));
    }
    const peer = pickPeer(peers, args.peer);
    const name = `${peer.name} (${peer.id})`;
    for (const network of (await unlessForbidden(client.allNetworks())) ?? [])
      if (network.peer_ids.includes(peer.id))
        say(`Warning: the network ${network.name} loses ${network.peer_ids.length > 1 ? "a" : "its only"} gateway.`);
    await warnIfKeyIsShared(client, peer.id, peer.name);
    await warnOfLostFiles(client, peer.id);
    // A stolen host must not delay its revocation, so a script does not wait for its answer.
    if (!flags.yes && !isPeerDown(peer)) await warnOfDnsClients(client.viaPeer(peer.id));
    await confirm(`Revoke ${name}? This is permanent.`, flags);
    // No agent revokes itself.
    const revoker = (peer.is_local ? await clientWithout(peer.id, session, flags) : undefined) ?? client;
    const revoked = await revoker.deletePeer(peer.id, flags.reason);
    savePeers(session, await revoker.allPeers());
    this.print(flags, { ...revoked, deleted: peer.id }, () => `Revoked ${name}.`);
  }
}
