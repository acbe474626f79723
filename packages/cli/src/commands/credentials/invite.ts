import * as Flags from "@oclif/core/flags";
import { scopeFlags, scopesFrom } from "../../flags/scopes-flag.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { warnOfClientNamed } from "../../session/pick.ts";
import { ticketIssuer } from "../../ticket/invite.ts";
import { instructionText } from "../../view/output.ts";

export default class CredentialsInvite extends ClusterCommand {
  static override summary = "Create a ticket with which another operator or machine can log in.";
  static override description =
    "Run arctic login TICKET on the other machine. It must be able to reach the answering peer, or a relay if that peer is behind NAT. It gets a credential " +
    "of its own, which the history shows under this name, with the rights of --role or --scopes. The ticket works once, within one hour. Keep it secret until then.";
  static override examples = [
    "arctic credentials invite --name bob --role operator",
    "arctic credentials invite --name pipeline --scopes peers.read,services.read,services.write",
  ];
  static override flags = {
    name: Flags.string({ required: true, helpValue: "NAME", summary: "Name of the person or machine." }),
    ...scopeFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(CredentialsInvite);
    const scopes = scopesFrom(flags);
    const { client } = await this.connect(flags);
    await warnOfClientNamed(client, flags.name);
    const issuer = await ticketIssuer(client, flags);
    const invited = await issuer.createLogin({ name: flags.name, scopes });
    this.print(flags, invited, () =>
      instructionText(
        `To log in as ${flags.name}, run there`,
        ["arctic", "login", invited.ticket],
        "once, valid for 1 hour",
      ),
    );
  }
}
