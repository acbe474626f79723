import { setTimeout as sleep } from "node:timers/promises";
import { type Change, type Client, ConnectionError, type Peer } from "@arctic/client";
import { type Configuration, changesOf, FUTURE_PEER, isPolicyStep, reasonForReplacing } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { moveRulesToHeir } from "../../access/gateway-rules.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { configPathOf } from "../../config/config-file.ts";
import { awaitKeyAt, warnIfKeyIsShared } from "../../devices/failover.ts";
import { readConfiguration, readHistory } from "../../history/configuration.ts";
import { type Legacy, legaciesIn, legacyOfMember, replacementPlan, unsettled } from "../../history/replacement-plan.ts";
import { carryOut } from "../../history/steps.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { confirm } from "../../host/prompt.ts";
import { keepFlags, namesOf } from "../../license/remaining-access.ts";
import { readRootKey } from "../../license/root-key.ts";
import type { GlobalFlags } from "../../oclif/base-command.ts";
import { openLocalAgent, RESET_COMMAND } from "../../session/local-agent.ts";
import { warnOfLostFiles } from "../../session/losses.ts";
import { isEnded, pickPeer, withName } from "../../session/pick.ts";
import type { ClusterSession } from "../../session/session.ts";
import { savePeers } from "../../session/update-config.ts";
import { handOverPeople } from "../../sign-in/hand-over.ts";
import { invite, joinInstructions, ticketIssuer } from "../../ticket/invite.ts";
import type { Succession } from "../../ticket/succession.ts";
import {
  agreeToKeep,
  awaitMember,
  awaitRecords,
  isSuccessorOf,
  joinAsSuccessor,
  nameIn,
  outrankedCredentials,
  revokeOutranked,
  saveSuccessor,
} from "../../ticket/succession.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

const POLL_MS = 500;
const REFUTATION_LIMIT_MS = 10_000;

export default class PeersReplace extends PolicyCommand {
  static override summary = "Replace a dead host with a new one.";
  static override description =
    "Prints a ticket, and waits until the new host has joined with it. The new host then gets the old one's networks, services, " +
    "name and settings, and the old peer is revoked. If the new host has joined already, specify it with --with. If the other " +
    "members could reach only the dead host, give the new host its address or name, and run this command there as root. After an " +
    "interruption, run the command again. The old peer may have been revoked before. Exits with 6 if a step needs a peer that is down.";
  static override examples = [
    "arctic peers replace lyon",
    "arctic peers replace lyon --with spare --yes",
    "arctic peers replace hq --license-key license.key",
  ];
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the dead peer." }),
  };
  static override flags = {
    with: Flags.string({ helpValue: "PEER", summary: "Name or id of the peer that takes its place." }),
    "license-key": Flags.string({
      helpValue: "FILE",
      exclusive: ["with"],
      summary:
        "On the new host: the key from arctic init, in place of a credential. It creates a new admin's credential, and revokes " +
        "those that arctic init or an earlier replacement has saved on a host.",
    }),
    "keep-credentials": Flags.boolean({
      dependsOn: ["license-key"],
      summary: "Revoke no credential. Use it only if nobody can read the old host's disk.",
    }),
    ...keepFlags,
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersReplace);
    const succession = flags.with === undefined ? await this.#successionHere(args.peer, flags) : undefined;
    if (succession !== undefined && succession.local.identity === undefined) {
      const contact = await awaitMember(succession);
      const { from, cluster_id, missing } = contact.handOver;
      say(oneLine(`${nameIn(contact.handOver, from)} has answered as a member of the cluster ${cluster_id}.`));
      if (flags["dry-run"]) return this.print(flags, { cluster_id, replaced: missing }, () => "Nothing was changed.");
      await confirm("Join that cluster?", flags);
      await joinAsSuccessor(succession, contact);
    }
    if (succession !== undefined) await saveSuccessor(succession);
    const session = await this.connect(
      succession ? { ...flags, url: undefined, "recovery-token-file": undefined } : flags,
    );
    const { client } = session;
    const witness = succession === undefined ? client : await awaitRecords(client);
    if (flags.with !== undefined) await awaitRefutation(client, flags.with);
    const before = await readConfiguration(client);
    const given =
      flags.with === undefined
        ? before.peers.find(({ is_local }) => succession && is_local)
        : pickPeer(before.peers, flags.with);
    if (given !== undefined && (isEnded(given) || given.is_down === true))
      throw usageFailure(`${flags.with} cannot take over: it is ${isEnded(given) ? "no longer a member" : "down"}.`);
    const { changes } = await readHistory(witness, () => false);
    const { legacy: whole, isMember } = findOld(changes, before, args.peer, given, succession !== undefined);
    const name = String(whole.settings.name);
    // Only the heir is sure to have seen each change of its own services.
    const legacy =
      isMember || given === undefined
        ? whole
        : unsettled(whole, given.id, before.peers, [
            changes,
            (await readHistory(client.viaPeer(given.id), () => false)).changes,
          ]);
    const exposed = succession?.rootKey && !flags["keep-credentials"] ? await outrankedCredentials(client) : [];
    if (!flags["dry-run"]) await agreeToKeep(client, exposed, flags);
    const heir = given === undefined ? "a new host" : `${given.name} (${given.id})`;
    const revocation = isMember ? " This revokes it permanently." : "";
    await warnIfKeyIsShared(client, legacy.id, `the old ${name}`);
    if ((await warnOfLostFiles(client, legacy.id as Peer["id"], true)) && isMember)
      say("To keep those files working, restore the host's backup instead: arctic-agent restore FILE");
    const ending = exposed.length > 0 ? ` It revokes the credentials that it may hold: ${namesOf(exposed)}.` : "";
    const question = oneLine(`Replace ${name} (${legacy.id}) with ${heir}?${revocation}${ending}`);
    const foreseen = replacementPlan(legacy, given?.id ?? FUTURE_PEER, before).steps;
    // The heir copies the enrolled devices first, so the change of the delegation locks nobody out.
    if (
      !(await this.mayChange(client, changesOf(foreseen.filter(({ type }) => type !== "delegation")), flags, {
        question,
      }))
    )
      return;
    await revokeOutranked(client, exposed);
    await this.watchDeviceFiles(client);
    let isRevoked = !isMember;
    const revoke = async (): Promise<void> => {
      if (isRevoked) return;
      await client.deletePeer(legacy.id as Peer["id"], reasonForReplacing(name), name || undefined);
      isRevoked = true;
      say(oneLine(`Revoked ${name} (${legacy.id}).`));
    };
    // The revocation makes the old host's backup useless, so it waits unless the new host needs the seat.
    if (given === undefined && (await isFull(client))) {
      if (!isRevoked) await handOverPeople(client, legacy.id as Peer["id"]);
      await revoke();
    }
    const newId = given?.id ?? (await newHost(session, await ticketIssuer(client, flags), legacy.id));
    const again = `arctic peers replace ${legacy.id} --with ${newId}`;
    if (!isRevoked) await handOverPeople(client, legacy.id as Peer["id"], newId);
    const joined = await readConfiguration(client);
    const { steps, notes } = replacementPlan(legacy, newId, joined);
    for (const note of notes) say(oneLine(`  !  ${note}`));
    const moved = await carryOut(client, steps.filter(isPolicyStep), joined.peers, again);
    // The old peer's name and services are free only once it is revoked.
    await revoke();
    const present = await readConfiguration(client);
    savePeers(session, present.peers);
    const rest = await carryOut(client, replacementPlan(legacy, newId, present).steps, present.peers, again);
    await moveRulesToHeir(client, legacy.id as Peer["id"], name);
    const outcome = { ...rest, done: [...moved.done, ...rest.done] };
    // Wait for the failover key. Until the new host has it, the files of its devices would be reported as outdated.
    await awaitKeyAt(client, newId);
    const value = { replaced: legacy.id, peer_id: newId, name, ...outcome, notes };
    this.print(flags, value, () => oneLine(`${name} is now ${newId}.`));
  }

  /** This host is the successor if it is new and reaches no member, or if an earlier run has made it one. */
  async #successionHere(
    lost: string,
    flags: GlobalFlags & { readonly "license-key"?: string | undefined },
  ): Promise<Succession | undefined> {
    const rootKey = flags["license-key"] === undefined ? undefined : readRootKey(flags["license-key"]);
    const local = await openLocalAgent(flags).catch((error: unknown) => {
      if (rootKey !== undefined) throw error;
    });
    if (local === undefined) return undefined;
    const succession = { lost, local, configPath: configPathOf(flags), rootKey };
    if (local.identity === undefined) {
      const reachesMember = () =>
        this.connect(flags)
          .then(({ client }) => client.allPeers())
          .then(Boolean, () => false);
      return rootKey === undefined && (await reachesMember()) ? undefined : succession;
    }
    if (await isSuccessorOf(local, lost)) return succession;
    if (rootKey === undefined) return undefined;
    throw usageFailure(
      "--license-key is for a new host, and this host is a peer already.",
      `To reset it: ${RESET_COMMAND}`,
    );
  }
}

async function isFull(client: Client): Promise<boolean> {
  const { totals, license } = await client.getStatus();
  return totals.members >= license.max_nodes;
}

/** Finds the peer to replace: a member that is down or has lost its address to the heir, or else the most recently revoked peer with that name. */
function findOld(
  changes: readonly Change[],
  configuration: Configuration,
  text: string,
  heir: Peer | undefined,
  hasLostAddress: boolean,
): { legacy: Legacy; isMember: boolean } {
  const others = configuration.peers.filter((peer) => !isEnded(peer) && peer.id !== heir?.id);
  const legacies = legaciesIn(changes).map((legacy) => ({ ...legacy, name: String(legacy.settings.name) }));
  const revoked = legacies.find(({ id }) => id === text) ?? withName(legacies, text)[0];
  if (revoked !== undefined && withName(others, text).length === 0) return { legacy: revoked, isMember: false };
  // The heir may have the name already, and a namesake may have returned with a branch that was off.
  const peer = pickPeer(withName(others, text).length > 0 ? others : configuration.peers, text);
  if (peer.is_down === true || (hasLostAddress && others.includes(peer)))
    return { legacy: legacyOfMember(peer.id, configuration), isMember: true };
  if (isEnded(peer))
    throw new Failure(
      EXIT.general,
      "NOT_FOUND",
      `the answering peer's history does not include the configuration of ${peer.id}.`,
      {
        next: "If it was revoked, ask a peer that joined earlier with --peer.",
      },
    );
  throw new Failure(EXIT.general, "PEER_UP", `${peer.name} (${peer.id}) is not down. Nothing was changed.`, {
    next:
      revoked === undefined
        ? `If it has only just stopped, try again in a few seconds. To replace it anyway, first revoke it: arctic peers delete ${peer.id}`
        : `If it is the new host, run: arctic peers replace ${revoked.id} --with ${peer.id}`,
  });
}

/** Prints a ticket, waits until a host has joined with it, and returns that host's id. */
async function newHost({ client, cluster }: ClusterSession, issuer: Client, oldId: string): Promise<Peer["id"]> {
  const invited = await invite(issuer, cluster);
  const { peer_id, expires_at } = invited;
  const again = `arctic peers replace ${oldId} --with ${peer_id}`;
  say(
    `${joinInstructions(invited)}\nWaiting for the host. You can also stop here, and run this once it has joined: ${again}\nIf the new host cannot reach this one, stop, and run this on the new host instead: arctic peers replace PEER`,
  );
  while (Date.now() < Date.parse(expires_at)) {
    const peers = await client.allPeers().catch((error: unknown) => {
      if (error instanceof ConnectionError) return [];
      throw error;
    });
    if (peers.some(({ id, name }) => id === peer_id && name !== "")) return peer_id;
    await sleep(POLL_MS);
  }
  throw new Failure(EXIT.general, "TICKET_EXPIRED", "no host has joined within the hour.", {
    next: `Nothing is lost. For a new ticket, run: arctic peers replace ${oldId}`,
  });
}

/**
 * Waits a few seconds while the heir counts as down. A member that cannot dial a host that has just joined suspects it,
 * until a member with a link to the host refutes that.
 */
async function awaitRefutation(client: Client, heir: string): Promise<void> {
  for (const endsAt = performance.now() + REFUTATION_LIMIT_MS; performance.now() < endsAt; await sleep(POLL_MS)) {
    if (pickPeer(await client.allPeers(), heir).is_down !== true) return;
  }
}
