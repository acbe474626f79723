import type { Client, Credential } from "@arctic/client";
import { type ClientId, includesScope, parseScopes } from "@arctic/core";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import {
  type DeviceState,
  deleteDevices,
  devicesOf,
  keepLockedOut,
  readDeviceState,
} from "../../devices/offboarding.ts";
import { warn } from "../../devices/warnings.ts";
import { instantFlag } from "../../flags/time-flag.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { ask, confirm } from "../../host/prompt.ts";
import { sayRestoredAccess, withAgreement } from "../../license/restored-access.ts";
import { pickCredential } from "../../session/pick.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";
import { findTicket, openTickets, withdraw } from "../../ticket/open-tickets.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class CredentialsDelete extends PolicyCommand {
  static override summary = "Revoke a credential permanently, or withdraw its ticket.";
  static override description =
    "Its open tickets become invalid. The peers, networks and rules that it added stay. The CLI lists the credentials that it created and the " +
    "devices that it added or re-keyed, and asks whether to remove them too; with --yes they stay, unless you add --with-created or " +
    "--with-devices. If its secret was stolen, add --decisions-until with the last time when the secret was safe: that undoes its " +
    "later additions and changes, but everything that it revoked or deleted stays removed. If the theft was earlier than you thought, " +
    "run the command again with an earlier time. Before any access returns, the CLI lists it and asks. " +
    "A credential can be revoked by the credential that created " +
    "it, and by that credential's creators. Only the license's operator can revoke the shared credential.";
  static override examples = [
    "arctic credentials delete bob --with-devices --yes",
    "arctic credentials delete cli_01JD0000000000000000000000 --decisions-until 2026-03-01T08:00:00Z",
  ];
  static override args = {
    client: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the credential." }),
  };
  static override flags = {
    "with-created": Flags.boolean({ summary: "Also revoke the credentials that it created, directly or indirectly." }),
    "with-devices": Flags.boolean({
      summary: "Also delete the devices that the revoked credentials added or re-keyed.",
    }),
    "decisions-until": instantFlag({
      helpValue: "TIME",
      summary:
        "Also undo the credential's decisions after this time, such as 2h or 'yesterday 18:00'. Default: undo nothing.",
    }),
    "undo-removals": Flags.boolean({
      dependsOn: ["decisions-until"],
      summary:
        "Also undo the credential's revocations and deletions after that time. Use it if a thief deleted things.",
    }),
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CredentialsDelete);
    const until = flags["decisions-until"];
    const { client } = await this.connect(flags);
    const [all, tickets] = await Promise.all([
      client.allCredentials({ include_revoked: "true" }),
      openTickets(client, "client"),
    ]);
    const live = all.filter(({ revoked_at }) => revoked_at === undefined);
    const isNamed = ({ name, client_id }: Credential): boolean => args.client === name || args.client === client_id;
    // A revoked credential can be revoked again, from an earlier time.
    const candidates = until !== undefined && !live.some(isNamed) && all.some(isNamed) ? all : live;
    const ticket = candidates.some(({ name }) => name === args.client) ? undefined : findTicket(tickets, args.client);
    if (ticket !== undefined && flags["dry-run"])
      return this.print(flags, { withdrawn: ticket.id }, () => `This withdraws ${ticket.id}. Nothing was changed.`);
    if (ticket !== undefined) {
      const { value, text } = await withdraw(client, ticket, flags);
      return this.print(flags, value, () => oneLine(text));
    }
    const { client_id } = pickCredential(candidates, args.client);
    const created = createdBy(client_id, all).filter((one) => candidates.includes(one));
    if (created.length > 0) say(oneLine(`${args.client} has created these credentials: ${namesOf(created)}`));
    const caller = live.find(({ is_current }) => is_current);
    const mayDeleteDevices = includesScope(parseScopes(caller?.scopes ?? []), "access.write");
    // A failure to list the devices must not prevent the revocation.
    const before = await readDeviceState(client).catch(() => undefined);
    if (flags["with-devices"] && (before === undefined || !mayDeleteDevices))
      throw new Failure(
        EXIT.authentication,
        "FORBIDDEN",
        "this credential cannot list and delete devices. Nothing was changed.",
        {
          next: "Leave out --with-devices, or use a credential with the scopes access.read and access.write.",
        },
      );

    const named = [client_id, ...(flags["with-created"] ? created.map((one) => one.client_id) : [])];
    const deletions = (flags["with-devices"] ? devicesOf(named, before?.devices ?? []) : []).map(({ name }) => ({
      type: "device" as const,
      name,
      value: null,
    }));
    if (flags["dry-run"]) for (const id of named) await previewRevocation(client, id, flags);
    if (deletions.length > 0 && !(await this.mayChange(client, deletions, flags))) return;
    if (flags["dry-run"]) return this.print(flags, { revoked: client_id }, () => "Nothing was changed.");

    const effect = until === undefined ? "" : ` and undo its decisions after ${until}`;
    await confirm(`Revoke the credential ${client_id}${effect}? This is permanent.`, flags);
    if (until !== undefined) await this.watchDeviceFiles(client, before?.devices ?? []);
    // If the agent will refuse to revoke the named credential, the credentials that it created must not be revoked
    // first.
    const isAbove = createdBy(caller?.client_id ?? "", all).some((one) => one.client_id === client_id);
    const offer = async (question: string) => isAbove && !flags.yes && (await ask(question));
    const withCreated = flags["with-created"] || (created.length > 0 && (await offer("Revoke those credentials too?")));
    // Revoke descendants before their creators, so that an interrupted run can be repeated.
    const also = isAbove && withCreated ? created.map((one) => one.client_id).reverse() : [];
    const revoked = [...also, client_id];
    const added = devicesOf(revoked, before?.devices ?? []).map(({ name }) => name);
    if (added.length > 0)
      say(
        oneLine(
          `${args.client}${also.length > 0 ? " or those credentials" : ""} added or re-keyed these devices: ${added.join(", ")}`,
        ),
      );
    const withDevices =
      flags["with-devices"] || (added.length > 0 && mayDeleteDevices && (await offer("Delete those devices too?")));

    await revokeAll(client, revoked, flags);
    const keepsRemovals = until !== undefined && !flags["undo-removals"];
    const devices = await settleDevices(client, before, { revoked, withDevices, keepsRemovals });
    const left = new Set((await client.allCredentials()).map((one) => one.client_id));
    const kept = created.filter((one) => left.has(one.client_id));
    const value = {
      revoked: client_id,
      also_revoked: also,
      still_valid: kept.map((one) => one.client_id),
      deleted_devices: devices?.deleted,
      devices_still_valid: devices?.kept,
    };
    const sentences = [`Revoked ${[client_id, ...also].join(", ")}.`];
    if (kept.length > 0) sentences.push(`Still valid: ${namesOf(kept)}. To revoke one: arctic credentials delete NAME`);
    if (devices?.deleted.length) sentences.push(`Deleted these devices: ${devices.deleted.join(", ")}.`);
    if (devices?.kept.length)
      sentences.push(`These devices stay: ${devices.kept.join(", ")}. To lock one out: arctic devices delete NAME`);
    this.print(flags, value, () => sentences.map((sentence) => oneLine(sentence)).join("\n"));
    if (devices === undefined ? withDevices : devices.hasFailed) process.exitCode = EXIT.partial;
  }
}

interface RevocationFlags {
  readonly yes: boolean;
  readonly "decisions-until": string | undefined;
  readonly "undo-removals": boolean;
}

/** Revokes the credentials in order. If the operator declines one, the Failure names those that are already revoked. */
async function revokeAll(client: Client, ids: readonly ClientId[], flags: RevocationFlags): Promise<void> {
  for (const [index, id] of ids.entries()) {
    try {
      await awaitRemoval(revokeOne(client, id, flags));
    } catch (error) {
      if (index === 0 || !(error instanceof Failure) || error.code !== "NOT_CONFIRMED") throw error;
      throw new Failure(EXIT.partial, error.code, `revoked ${ids.slice(0, index).join(", ")}, but not ${id}.`);
    }
  }
}

async function previewRevocation(client: Client, id: ClientId, flags: RevocationFlags): Promise<void> {
  const decisions_until = flags["decisions-until"];
  say(`This revokes ${id}${decisions_until ? `, and undoes its decisions after ${decisions_until}` : ""}.`);
  const removals = flags["undo-removals"] ? "undo" : "keep";
  await client
    .deleteCredential(id, { ...(decisions_until && { decisions_until, removals }), dry_run: "true" })
    .catch(sayRestoredAccess);
}

function revokeOne(client: Client, id: ClientId, flags: RevocationFlags): Promise<unknown> {
  const decisions_until = flags["decisions-until"];
  if (decisions_until === undefined) return client.deleteCredential(id);
  const removals = flags["undo-removals"] ? "undo" : "keep";
  return withAgreement(flags, (agreed) => client.deleteCredential(id, { decisions_until, removals, ...agreed }));
}

interface Revocation {
  readonly revoked: readonly string[];
  readonly withDevices: boolean;
  /** True if decisions were undone, and the devices that the credentials had locked out must stay locked out. */
  readonly keepsRemovals: boolean;
}

/**
 * Deletes devices after a revocation. Returns the names of the deleted and the kept devices, or `undefined` if the
 * devices cannot be read.
 */
async function settleDevices(
  client: Client,
  before: DeviceState | undefined,
  { revoked, withDevices, keepsRemovals }: Revocation,
): Promise<{ deleted: string[]; kept: string[]; hasFailed: boolean } | undefined> {
  // Read the list again, because the credential could add devices until it was revoked.
  const after = await readDeviceState(client).catch(() => undefined);
  if (before === undefined || after === undefined) {
    const undone = keepsRemovals ? ", and those that it locked out after that time may work again" : "";
    warn([`cannot list the devices. Devices that the credential added stay${undone}: check arctic devices list.`]);
    return undefined;
  }
  const revived = keepsRemovals ? await keepLockedOut(client, before, after) : { deleted: [], failed: [] };
  const handled = [...revived.deleted, ...revived.failed];
  const own = devicesOf(revoked, after.devices).filter((device) => !handled.includes(device));
  const kept = withDevices ? await deleteDevices(client, own) : own;
  return {
    deleted: [...revived.deleted, ...own.filter((device) => !kept.includes(device))].map(({ name }) => name),
    kept: [...revived.failed, ...kept].map(({ name }) => name),
    hasFailed: revived.failed.length > 0 || (withDevices && kept.length > 0),
  };
}

/**
 * Returns the credentials that `id` created, directly or indirectly. Each creator precedes the credentials that it
 * created.
 */
function createdBy(id: string, all: readonly Credential[]): Credential[] {
  return all.filter(({ created_by }) => created_by === id).flatMap((one) => [one, ...createdBy(one.client_id, all)]);
}

function namesOf(clients: readonly Credential[]): string {
  return clients.map(({ name, client_id }) => (name === undefined ? client_id : `${name} (${client_id})`)).join(", ");
}
