import type { Credential } from "@arctic/agent/client";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { OLD_NAMES } from "../../flags/deprecated.ts";
import { timeFrom } from "../../flags/time-flag.ts";
import { ask, confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickCredential } from "../../session/pick.ts";
import { findTicket, openTickets, withdraw } from "../../ticket/open-tickets.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class CredentialsDelete extends ClusterCommand {
  static override summary = "Revoke a client permanently, or withdraw its ticket.";
  static override description =
    "Its open tickets end. The peers, networks and rules that it added stay. It lists the clients that this one created, and asks " +
    "whether to revoke them too; with --yes they stay, unless you add --with-created. If its secret was stolen, add --decisions-until with the last time when the " +
    "secret was safe: everything that the client added later is revoked too. A client can be revoked by the client that created " +
    "it, and by that client's creators. Only the operator of the license can revoke the shared client.";
  static override hiddenAliases = OLD_NAMES.credentialsDelete;
  static override examples = [
    "arctic credentials delete bob --yes",
    "arctic credentials delete cli_01JD0000000000000000000000 --decisions-until 2026-03-01T08:00:00Z",
  ];
  static override args = {
    client: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the client." }),
  };
  static override flags = {
    "with-created": Flags.boolean({ summary: "Also revoke the clients that it created, and theirs." }),
    "decisions-until": Flags.string({
      helpValue: "TIME",
      summary: "Also undo what the client decided after this time (RFC 3339, UTC). Default: undo nothing.",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CredentialsDelete);
    const until = timeFrom(flags, "decisions-until");
    const { client } = await this.connect(flags);
    const [all, tickets] = await Promise.all([
      client.allCredentials({ include_revoked: "true" }),
      openTickets(client, "client"),
    ]);
    const live = all.filter(({ revoked_at }) => revoked_at === undefined);
    const ticket = live.some(({ name }) => name === args.client) ? undefined : findTicket(tickets, args.client);
    if (ticket !== undefined) {
      const { value, text } = await withdraw(client, ticket, flags);
      return this.print(flags, value, () => oneLine(text));
    }
    const { client_id } = pickCredential(live, args.client);
    const created = createdBy(client_id, all).filter((one) => live.includes(one));
    if (created.length > 0) say(oneLine(`${args.client} has created these clients: ${namesOf(created)}`));
    const effect = until === undefined ? "" : ` and undo its decisions after ${until}`;
    await confirm(`Revoke the client ${client_id}${effect}? This is permanent.`, flags);
    const isAll =
      flags["with-created"] || (created.length > 0 && !flags.yes && (await ask("Revoke those clients too?")));
    // The lowest go first, so that a run which is interrupted can be repeated.
    const also = isAll ? created.map((one) => one.client_id).reverse() : [];
    for (const id of [...also, client_id]) await client.deleteCredential(id, { decisions_until: until });
    const left = new Set((await client.allCredentials()).map((one) => one.client_id));
    const kept = created.filter((one) => left.has(one.client_id));
    const value = { revoked: client_id, also_revoked: also, still_valid: kept.map((one) => one.client_id) };
    this.print(flags, value, () => {
      const rest =
        kept.length === 0 ? "" : ` Still valid: ${namesOf(kept)}. To revoke one: arctic credentials delete NAME`;
      return oneLine(`Revoked ${[client_id, ...also].join(", ")}.${rest}`);
    });
  }
}

/** The clients below one, each before those that it created. */
function createdBy(id: string, all: readonly Credential[]): Credential[] {
  return all.filter(({ created_by }) => created_by === id).flatMap((one) => [one, ...createdBy(one.client_id, all)]);
}

function namesOf(clients: readonly Credential[]): string {
  return clients.map(({ name, client_id }) => (name === undefined ? client_id : `${name} (${client_id})`)).join(", ");
}
