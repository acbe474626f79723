import { MAX_TICKET_USES } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { FUTURE_PEER } from "@arctic/controlplane";
import { type PeerId, rfc3339FromMs } from "@arctic/core";
import * as Flags from "@oclif/core/flags";
import { addSite, type SiteFlags, siteChange } from "../../access/changes.ts";
import { futureTime, peerNameFlag, siteFlags } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { usageFailure } from "../../host/failure.ts";
import { askText } from "../../host/prompt.ts";
import { integerFlag } from "../../oclif/read-flags.ts";
import { invite, inviteSeveral, joinInstructions, noteIfPrivate, ticketIssuer } from "../../ticket/invite.ts";
import { say } from "../../view/output.ts";

export default class PeersInvite extends PolicyCommand {
  static override summary = "Create a ticket with which a new host can join this cluster.";
  static override description =
    "Run arctic join TICKET on the new host. It must be able to reach the answering peer, or a relay if that peer is behind NAT. The ticket works once, within " +
    "one hour. Keep it secret: the first host that uses it joins the cluster. It has the addresses that this peer " +
    "announces. To change them, use arctic peers update --address.\n\n" +
    "With --uses or --expires, the command prints a shared ticket, for cloud-init or Ansible. Any peer accepts it. " +
    "arctic peers list --all shows its remaining uses, and arctic peers delete withdraws it.";
  static override examples = [
    "arctic peers invite",
    "arctic peers invite --name lyon --network 10.2.0.0/24 --group branches",
    "arctic peers invite --uses 20 --expires 30d > ticket",
  ];
  static override flags = {
    name: peerNameFlag({
      helpValue: "NAME",
      summary:
        "Name of the new site. Its network takes this name, and the printed command gives it to the host. With --network, a terminal asks for it.",
    }),
    uses: integerFlag({
      min: 1,
      max: MAX_TICKET_USES,
      helpValue: "N",
      summary: "How many hosts can join. Default: 1.",
    }),
    expires: Flags.string({
      helpValue: "TIME",
      summary:
        "When the ticket ends: after a duration such as 30d, after a day such as 2027-03-31, or at a local time. Default: 1h.",
    }),
    ...siteFlags,
    "dry-run": Flags.boolean({
      summary: "Show what --network would do, and create no ticket.",
      dependsOn: ["network"],
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(PeersInvite);
    if ((flags.uses ?? 1) > 1 || flags.expires !== undefined) {
      const terms = sharedTermsFrom(flags);
      const { client, cluster } = await this.connect(flags);
      const shared = await inviteSeveral(client, cluster, terms);
      this.print(flags, shared, () => shared.ticket);
      say(`This ticket admits ${countText(shared.uses, "host")} until ${shared.expires_at}. Keep it secret.`);
      noteIfPrivate(shared.ticket, flags);
      say("On each host, pass it on standard input:  arctic join - < FILE");
      return say(`To withdraw it:  arctic peers delete ${shared.id}`);
    }
    const session = await this.connect(flags);
    if (flags.network !== undefined) await this.watchDeviceFiles(session.client);
    const name = flags.name ?? (await askSiteName(flags));
    const change = await siteChange(session.client, flags, FUTURE_PEER, name);
    if (change !== undefined && !(await this.mayChange(session.client, [change], flags))) return;
    const issuer = await ticketIssuer(session.client, flags);
    const invited = await invite(issuer, session.cluster);
    const network = await addSite(issuer, flags, invited.peer_id as PeerId, name).catch(async (error: unknown) => {
      // Withdraw the ticket. If that fails too, the ticket expires unused, because its secret was never shown.
      await issuer.deleteTicket(invited.peer_id).catch(() => undefined);
      throw error;
    });
    this.print(flags, { ...invited, network }, () => joinInstructions(invited, name));
    noteIfPrivate(invited.ticket, flags);
    if (network === undefined) return;
    say(`Its LAN is the network ${network.name}. The access rules apply to it as soon as the host has joined.`);
    if (name === undefined && flags["network-name"] === undefined)
      say(`To name the network after its site: arctic networks update ${network.name} --name SITE`);
  }
}

/** Asks on a terminal, if the network would otherwise be named after its addresses. */
async function askSiteName(flags: SiteFlags & { readonly yes: boolean }): Promise<string | undefined> {
  const isUnnamed = flags.network !== undefined && flags["network-name"] === undefined;
  if (!isUnnamed || flags.yes || !process.stdin.isTTY || !process.stdout.isTTY) return undefined;
  const name = await askText(`Name of the site with ${flags.network}, such as lyon: `);
  if (name.length > 128) throw usageFailure("the name has more than 128 characters.", "Nothing was changed.");
  return name || undefined;
}

interface SharedFlags {
  readonly uses?: number | undefined;
  readonly expires?: string | undefined;
  readonly network?: string | undefined;
  readonly name?: string | undefined;
}

function sharedTermsFrom({ uses = 1, expires = "1h", network, name }: SharedFlags): {
  uses: number;
  expires_at: string;
} {
  if (name !== undefined)
    throw usageFailure(
      "--name cannot be combined with --uses or --expires.",
      "Name each host when it joins: arctic join - --name NAME < FILE",
    );
  if (network !== undefined)
    throw usageFailure(
      "--network names the LAN of one host that joins within an hour, so it cannot be combined with --uses or --expires.",
      "Add each host's LAN after the host has joined: arctic networks add CIDR --peer PEER",
    );
  if (/^\s*(never)?\s*$/i.test(expires))
    throw usageFailure("a ticket must have an expiry.", "Give a time, such as --expires 365d.");
  return { uses, expires_at: rfc3339FromMs(Date.parse(futureTime(expires, "a duration such as 30d"))) };
}
