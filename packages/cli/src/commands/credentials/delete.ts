import type { Client, Credential } from "@arctic/client";
import { type ClientId, includesScope, parseScopes } from "@arctic/core";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import type { InferredFlags } from "@oclif/core/interfaces";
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
import { confirm } from "../../host/prompt.ts";
import {
  decide,
  keepFlags,
  namesOf,
  type RemainingAccess,
  remainingAccessIn,
  sayRemainingAccess,
} from "../../license/remaining-access.ts";
import { restoreFlags, sayRestoredAccess, withAgreement } from "../../license/restored-access.ts";
import { pickCredential } from "../../session/pick.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";
import { findTicket, openTickets, withdraw } from "../../ticket/open-tickets.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class CredentialsDelete extends PolicyCommand {
  static override summary = "Revoke a credential permanently, or withdraw its ticket.";
  static override description =
    "Its open tickets become invalid. The peers, networks and rules that it added stay. If it has created credentials, or has added or " +
    "re-keyed devices, the CLI lists them and asks whether to remove them too. A script must decide with the flags --with-… or " +
    "--keep-…. If its secret was stolen, add --decisions-until with the last time when the secret was safe: that undoes its " +
    "later additions and changes, but everything that it revoked or deleted stays removed. If the theft was earlier than you thought, " +
    "run the command again with an earlier time. Before any access returns, the CLI lists it and asks. " +
    "A script must then add --restore-access or --undo-removals. " +
    "A credential can be revoked by the credential that created " +
    "it, and by that credential's creators. Only the license's operator can revoke the shared credential.";
  static override examples = [
    "arctic credentials delete bob --with-created --with-devices --yes",
    "arctic credentials delete cli_01JD0000000000000000000000 --decisions-until 2026-03-01T08:00:00Z",
  ];
  static override args = {
    client: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the credential." }),
  };
  static override flags = {
    "with-created": Flags.boolean({
      exclusive: ["keep-created"],
      summary: "Also revoke the credentials that it created, directly or indirectly.",
    }),
    "with-devices": Flags.boolean({
      exclusive: ["keep-devices"],
      summary: "Also delete the devices that the revoked credentials added or re-keyed.",
    }),
    ...keepFlags,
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
    ...restoreFlags,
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
    const isOpen = live.some(isNamed) || (until === undefined && findTicket(tickets, args.client) !== undefined);
    // A revoked credential can be named again: to finish an interrupted run, or to revoke it from an earlier time.
    const candidates = !isOpen && all.some(isNamed) ? all : live;
    const ticket = candidates.some(({ name }) => name === args.client) ? undefined : findTicket(tickets, args.client);
    if (ticket !== undefined && flags["dry-run"])
      return this.print(flags, { withdrawn: ticket.id }, () => `This withdraws ${ticket.id}. Nothing was changed.`);
    if (ticket !== undefined) {
      const { value, text } = await withdraw(client, ticket, flags);
      return this.print(flags, value, () => oneLine(text));
    }
    const { client_id } = pickCredential(candidates, args.client);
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

    const { withCreated, withDevices, keeps } = await decideAboutRest(client, client_id, flags);
    const isDue = ({ revoked_at }: Credential): boolean =>
      revoked_at === undefined || (until !== undefined && candidates === all);
    const created = withCreated ? createdBy(client_id, all) : [];
    const deletions = (withDevices ? devicesOf([client_id, ...idsOf(created)], before?.devices ?? []) : []).map(
      ({ name }) => ({ type: "device" as const, name, value: null }),
    );
    if (flags["dry-run"])
      for (const id of [client_id, ...idsOf(created.filter(isDue))]) await previewRevocation(client, id, flags, keeps);
    if (deletions.length > 0 && !(await this.mayChange(client, deletions, flags))) return;
    if (flags["dry-run"]) return this.print(flags, { revoked: client_id }, () => "Nothing was changed.");

    const effect = until === undefined ? "" : ` and undo its decisions after ${until}`;
    await confirm(`Revoke the credential ${client_id}${effect}? This is permanent.`, flags);
    if (until !== undefined) await this.watchDeviceFiles(client, before?.devices ?? []);
    // List the credentials again after each revocation, because a credential can create others until it is revoked.
    const revoked: ClientId[] = [];
    let below: Credential[] = [];
    for (let next: ClientId | undefined = client_id; next !== undefined;) {
      await revokeAfter(revoked, client, next, flags, keeps);
      revoked.push(next);
      below = createdBy(client_id, await client.allCredentials({ include_revoked: "true" }));
      next = withCreated ? idsOf(below.filter(isDue)).find((id) => !revoked.includes(id)) : undefined;
    }
    const also = revoked.slice(1);
    const keepsRemovals = until !== undefined && !flags["undo-removals"];
    const holders = [client_id, ...(withCreated ? idsOf(below) : [])];
    const devices = await settleDevices(client, before, { revoked: holders, withDevices, keepsRemovals });
    const kept = below.filter(({ revoked_at }) => revoked_at === undefined);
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

type RevocationFlags = InferredFlags<typeof CredentialsDelete.flags> & { readonly yes: boolean };
type Query = NonNullable<Parameters<Client["deleteCredential"]>[1]>;

interface Decision {
  readonly withCreated: boolean;
  readonly withDevices: boolean;
  /** Tells the agent what is decided. The CLI itself removes the rest, after the revocation. */
  readonly keeps: Query;
}

/** Finds out what would outlast the credential. Throws a Failure if neither a flag nor a person decides about it. */
async function decideAboutRest(client: Client, id: ClientId, flags: RevocationFlags): Promise<Decision> {
  const remainingWith = (keeps: Query): Promise<RemainingAccess | undefined> =>
    client
      .deleteCredential(id, { ...cutoffOf(flags), ...keeps, dry_run: "true", restore_access: "true" })
      .then(() => undefined, remainingAccessIn);
  let { "with-created": withCreated = false, "with-devices": withDevices = false } = flags;
  const remaining = await remainingWith({});
  if (remaining === undefined) return { withCreated, withDevices, keeps: {} };
  sayRemainingAccess(remaining);
  const forDevices = "Add --with-devices to delete the devices, or --keep-devices.";
  if (remaining.credentials.length > 0 && !withCreated && !flags["keep-created"]) {
    const lacksBoth = remaining.devices.length > 0 && !withDevices && !flags["keep-devices"];
    const next = `Add --with-created to revoke the credentials, or --keep-created.${lacksBoth ? ` ${forDevices}` : ""}`;
    withCreated = await decide("Revoke those credentials too?", flags, next);
  }
  // A credential that stays keeps its devices.
  const { devices = [] } = (withCreated ? remaining : await remainingWith({ keep_created: "true" })) ?? {};
  if (devices.length > 0 && !withDevices && !flags["keep-devices"])
    withDevices = await decide(oneLine(`Delete ${devices.join(", ")} too?`), flags, forDevices);
  return { withCreated, withDevices, keeps: { keep_created: "true", keep_devices: "true" } };
}

function cutoffOf({ "decisions-until": decisions_until, "undo-removals": undoes }: RevocationFlags): Query {
  return decisions_until === undefined ? {} : { decisions_until, removals: undoes ? "undo" : "keep" };
}

async function previewRevocation(client: Client, id: ClientId, flags: RevocationFlags, keeps: Query): Promise<void> {
  const until = flags["decisions-until"];
  say(`This revokes ${id}${until ? `, and undoes its decisions after ${until}` : ""}.`);
  await client.deleteCredential(id, { ...cutoffOf(flags), ...keeps, dry_run: "true" }).catch(sayRestoredAccess);
}

/** Revokes a credential. If the operator declines, the Failure names the credentials that are already revoked. */
async function revokeAfter(
  done: readonly ClientId[],
  client: Client,
  id: ClientId,
  flags: RevocationFlags,
  keeps: Query,
): Promise<void> {
  try {
    await awaitRemoval(
      withAgreement(
        flags,
        () => flags["undo-removals"],
        (agreed) => client.deleteCredential(id, { ...cutoffOf(flags), ...keeps, ...agreed }),
      ),
    );
  } catch (error) {
    if (done.length === 0 || !(error instanceof Failure) || !["NOT_CONFIRMED", "USAGE"].includes(error.code))
      throw error;
    throw new Failure(EXIT.partial, error.code, `revoked ${done.join(", ")}, but not ${id}.`, {
      next: "To revoke it too, run the command again with --restore-access, or without --decisions-until.",
    });
  }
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

function idsOf(clients: readonly Credential[]): ClientId[] {
  return clients.map(({ client_id }) => client_id);
}
