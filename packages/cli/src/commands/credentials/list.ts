import * as Flags from "@oclif/core/flags";
import { watch, watchFlags } from "../../flags/watch-flags.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { openTickets, ticketsTable } from "../../ticket/open-tickets.ts";
import { credentialsTable } from "../../view/credentials.ts";

export default class CredentialsList extends ClusterCommand {
  static override summary = "List the credentials of the cluster, and the open tickets for new ones.";
  static override description = "An asterisk marks the credential that you use. Secrets are never shown.";
  static override examples = ["arctic credentials list", "arctic credentials list --all --json"];
  static override flags = { all: Flags.boolean({ summary: "Include revoked credentials." }), ...watchFlags };

  async run(): Promise<void> {
    const { flags } = await this.parse(CredentialsList);
    const { client } = await this.connect(flags);
    await watch(flags, async () => {
      const credentials = await client.allCredentials(flags.all ? { include_revoked: "true" } : {});
      const tickets = await openTickets(client, "client");
      this.print(flags, { credentials, tickets }, () => credentialsTable(credentials) + ticketsTable(tickets));
    });
  }
}
