import type { Client, DeviceInput, Peer, PolicyChange } from "@arctic/client";
import { ConnectionError } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { MAX_IMPORTED } from "@arctic/client/schema";
import { shortNames } from "@arctic/controlplane";
import { lansBehind, readName, wireguardPublicKey } from "@arctic/core/access";
import { Args, Flags, type Interfaces } from "@oclif/core";
import { listFlag, listFrom, nameFrom } from "../../access/flags.ts";
import type { ObservedAccess } from "../../access/observe.ts";
import { observeAccess } from "../../access/observe.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags, effectLines, effectsOf } from "../../access/preview.ts";
import { deviceFieldsFrom } from "../../devices/flags.ts";
import { warn } from "../../devices/warnings.ts";
import { readHistory } from "../../history/configuration.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { readText } from "../../host/files.ts";
import { confirm } from "../../host/prompt.ts";
import type { PendingFile } from "../../import/device-files.ts";
import { completeFiles, pendingFileOf, saveKeys } from "../../import/device-files.ts";
import type { DeviceList, DeviceRow } from "../../import/device-list.ts";
import { readDeviceList } from "../../import/device-list.ts";
import { failureAt } from "../../import/failure-at.ts";
import { oldAccessLines } from "../../import/old-access.ts";
import { isServerFile, readServerFile, type ServerFile } from "../../import/server-file.ts";
import { planServerImport } from "../../import/server-plan.ts";
import type { GlobalFlags } from "../../oclif/base-command.ts";
import { directClient } from "../../session/direct-client.ts";
import { pickPeer } from "../../session/pick.ts";
import { targetOf } from "../../session/target.ts";
import { withNextStep } from "../../session/write-outcome.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

type Given = GlobalFlags & Omit<Interfaces.InferredFlags<typeof DevicesImport.flags>, "peer" | "json">;

export default class DevicesImport extends PolicyCommand {
  static override summary = "Take over a WireGuard server's clients, or add a list of new devices.";
  static override description =
    "With a server's wg-quick file, the gateway takes the server's key and port, so the clients keep their files. With a CSV list, each " +
    "device gets a new file. The list's columns are name, peer, group, expires, description, public-key, address and network. Existing " +
    `devices stay as they are, and no rule is added. A file may have up to 4 MiB and ${MAX_IMPORTED} devices.`;
  static override examples = [
    "arctic devices import /etc/wireguard/wg0.conf --dry-run",
    "arctic devices import staff.csv --peer hq --group staff --out files",
  ];
  static override args = {
    file: Args.string({ ignoreStdin: true, description: "The server's file or the list, or - for stdin." }),
  };
  static override flags = {
    peer: Flags.string({
      helpValue: "PEER",
      summary: "Name or id of the gateway. Default: the default peer, or the one at --url.",
    }),
    group: listFlag("GROUPS", "Groups of the devices, unless a list has its own. Default for a server: PEER-clients."),
    out: Flags.string({
      helpValue: "FOLDER",
      summary: "Where to write the files of a list. Default: the current folder.",
    }),
    reinstate: Flags.boolean({ summary: "Also add the devices that were deleted, or whose keys were revoked." }),
    forget: Flags.boolean({
      exclusive: ["dry-run"],
      summary: "Erase the imported keys, and return a gateway without devices to its own key and port.",
    }),
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags: given } = await this.parse(DevicesImport);
    const flags = { ...given, peer: undefined };
    if ((args.file === undefined) === !flags.forget) throw usageFailure("give either a FILE or --forget.");
    const text = args.file === undefined ? undefined : readText(args.file, "the file");
    const source = text === undefined ? undefined : isServerFile(text) ? readServerFile(text) : readDeviceList(text);
    const session = await this.connect(flags);
    const peers = await session.client.allPeers();
    const gateway = given.peer === undefined ? targetOf(session, flags, peers) : pickPeer(peers, given.peer);
    if (source !== undefined && "rows" in source)
      return this.#importList(session.client, source, gateway, peers, flags);
    try {
      const client = await directClient(session, flags, gateway);
      if (source !== undefined) return await this.#importServer(client, source, gateway, flags);
      await client.deleteImportedServer();
      this.print(flags, { peer_id: gateway.id }, () =>
        oneLine(`${gateway.name} has its own key and port for devices again.`),
      );
    } catch (error) {
      if (gateway.is_local || !(error instanceof ConnectionError)) throw error;
      throw withNextStep(error, `No other peer may see the server's keys, so run this command on ${gateway.name}.`);
    }
  }

  async #importServer(client: Client, file: ServerFile, gateway: Peer, flags: Given): Promise<void> {
    if (flags.out !== undefined) throw usageFailure("--out is only for a list: a server's clients keep their files.");
    const { privateKey: private_key, port } = file;
    const public_key = wireguardPublicKey(Buffer.from(private_key, "base64url"));
    const client_keys = file.clients.map(({ publicKey }) => publicKey);
    const { is_port_taken, addresses } = await client.checkImportedServer({ public_key, port, client_keys });
    const blocked = `another program on ${gateway.name} uses UDP port ${port}, probably the old WireGuard interface.`;
    const next = "Stop it before the import, for example with systemctl disable --now wg-quick@wg0.";
    if (is_port_taken && !flags["dry-run"])
      throw new Failure(EXIT.general, "CONFLICT", blocked, { next: `${next} Nothing was changed.` });

    const named = listFrom("--group", flags.group ?? [], readName);
    const groups = named.length > 0 ? named : [nameFrom(`${gateway.name}-clients`, "clients")];
    const target = {
      gateway,
      groups,
      addresses,
      reinstates: flags.reinstate === true,
      cluster: (await observeAccess(client)) as ObservedAccess,
    };
    const { changes, omissions } = planServerImport(file, target);
    say(oneLine(`${gateway.name} takes the server's key and UDP port ${port}.`));
    const notes = [
      ...omissions.map((text) => `Not carried over: ${text}.`),
      ...(is_port_taken ? [`Note: ${blocked} ${next}`] : []),
    ];
    if (!(await this.#mayImport(client, changes, notes, flags))) return;

    const preshared_keys = Object.fromEntries(
      file.clients.map(({ publicKey, presharedKey = null }) => [publicKey, presharedKey]),
    );
    const { is_changed } = await client.putImportedServer({ private_key, port, preshared_keys });
    const added = await add(client, changes);
    const unchanged = is_changed ? "Stored the server's keys and port. The file has no new devices." : NOTHING_NEW;
    const advice =
      added.length === 0 ? [] : oldAccessLines({ ...target, cluster: (await observeAccess(client)) as ObservedAccess });
    this.print(flags, { added, not_carried_over: omissions }, () =>
      added.length === 0
        ? unchanged
        : [
            `Imported ${countText(added.length, "device")}. They may depend on what was not carried over.`,
            ...advice,
          ].join("\n"),
    );
  }

  async #importList(
    client: Client,
    { rows, notes: listNotes }: DeviceList,
    gateway: Peer,
    peers: readonly Peer[],
    flags: Given,
  ): Promise<void> {
    const existing = new Map((await client.allDevices()).map((device) => [device.name, device]));
    const defaults = deviceFieldsFrom({ peer: gateway.id, group: flags.group }, peers);
    const { out = ".", reinstate } = flags;
    // A row without a key would give a deleted device a new key.
    const formerNames = new Set(reinstate ? [] : await formerDeviceNames(client));
    const isDeleted = (name: string): boolean => formerNames.has(name) && !existing.has(name);
    const files: PendingFile[] = [];
    const changes = rows.flatMap((row): PolicyChange[] => {
      const { name } = row;
      if (isDeleted(name)) return [];
      const file = row.flags["public-key"] ? undefined : pendingFileOf(name, out, existing.get(name));
      if (file !== undefined) files.push(file);
      if (existing.has(name)) return [];
      const value = { ...defaults, public_key: file?.public_key, ...fieldsOfRow(row, peers) } as DeviceInput;
      return [{ type: "device", name, value, if_new: true, reinstate }];
    });
    const kept = rows.flatMap(({ name }) => (existing.has(name) ? name : []));
    const notes = [...listNotes];
    if (kept.length > 0) notes.push(`Skipped, because they already exist: ${shortNames(kept)}.`);
    const deleted = rows.map(({ name }) => name).filter(isDeleted);
    if (deleted.length > 0)
      notes.push(
        `Skipped, because they were deleted or renamed: ${shortNames(deleted)}. To add them again, add --reinstate.`,
      );
    if (!(await this.#mayImport(client, changes, notes, flags))) return;

    saveKeys(files);
    try {
      const added = await add(client, changes);
      warn(await completeFiles(client, files));
      const paths = files.map(({ path }) => path);
      const written = paths.length === 0 ? "" : ` The private keys are only in ${shortNames(paths)}.`;
      this.print(flags, { added, files: paths }, () =>
        added.length + paths.length === 0 ? NOTHING_NEW : `Added ${countText(added.length, "device")}.${written}`,
      );
    } catch (error) {
      throw withNextStep(
        error,
        `The private keys are saved in the folder ${out}. Repeat the command to finish the import.`,
      );
    }
  }

  /** Shows the plan, and asks on a terminal. Throws the agent's refusal before any secret is stored. */
  async #mayImport(
    client: Client,
    changes: readonly PolicyChange[],
    notes: readonly string[],
    flags: Given,
  ): Promise<boolean> {
    const effects = await effectsOf(client, changes);
    const steps = changes.map(changeText);
    for (const line of steps) say(`  ${line}`);
    for (const line of [...notes, ...effectLines(effects)]) say(oneLine(line));
    if (flags["dry-run"]) this.print(flags, { ...effects, steps, notes }, () => "Nothing was changed.");
    else if (process.stdin.isTTY && changes.length > 0) await confirm("Import these devices?", flags);
    return !flags["dry-run"];
  }
}

const NOTHING_NEW = "The file has no new devices. Nothing was changed.";

/** Returns the names of the new devices. */
async function add(client: Client, changes: readonly PolicyChange[]): Promise<string[]> {
  if (changes.length > 0) await client.applyChanges(changes);
  return changes.flatMap((change) => (change.type === "device" ? change.name : []));
}

function fieldsOfRow({ line, flags }: DeviceRow, peers: readonly Peer[]): Partial<DeviceInput> {
  try {
    return deviceFieldsFrom(flags, peers);
  } catch (error) {
    throw error instanceof Failure ? failureAt(line, error.message) : error;
  }
}

function changeText(change: PolicyChange): string {
  if (change.type === "network" && change.value !== null)
    return `keep the server's address ${change.value.cidr.replace("/32", "")}, as the network ${change.name}`;
  if (change.type === "network") return `delete the network ${change.name}, which has the clients' addresses`;
  if (change.type === "suspension") return `suspend ${change.name}, which the file has disabled`;
  const { name, value } = change as { name: string; value: DeviceInput };
  const addresses = [value.address ?? [], lansBehind(value)].flat().join(", ");
  return `add ${name}${addresses && ` (${addresses})`}${value.groups?.length ? ` to ${value.groups.join(", ")}` : ""}`;
}

/** A revoked key has only its device's last name, so the names before a rename come from the history. */
async function formerDeviceNames(client: Client): Promise<string[]> {
  const [keys, { changes }] = await Promise.all([client.allRevokedKeys(), readHistory(client, () => false)]);
  const deletions = changes.filter(({ type, action }) => type === "device" && action === "deleted");
  return [...keys.map(({ device }) => device), ...deletions.map(({ name }) => name)];
}
