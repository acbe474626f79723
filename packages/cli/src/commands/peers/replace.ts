import { setTimeout as sleep } from "node:timers/promises";
import { type Client, ConnectionError, type Peer } from "@arctic/client";
import { type Configuration, changesOf, reasonForReplacing } from "@arctic/planner";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags, FUTURE_PEER } from "../../access/preview.ts";
import { awaitKeyAt, warnIfKeyIsShared } from "../../devices/failover.ts";
import { readConfiguration, readHistory } from "../../history/configuration.ts";
import { type Legacy, legaciesIn, legacyOfMember, replacementPlan } from "../../history/replacement-plan.ts";
import { carryOut } from "../../history/steps.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { warnOfLostFiles } from "../../session/losses.ts";
import { isEnded, pickPeer, withName } from "../../session/pick.ts";
import type { Session } from "../../session/session.ts";
import { savePeers } from "../../session/update-config.ts";
import { invite, joinInstructions } from "../../ticket/invite.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

const POLL_MS = 500;

export default class PeersReplace extends PolicyCommand {
  static override summary = "Replace a dead host with a new one.";
  static override description =
    "Revokes the old peer, prints a ticket, and waits until the new host has joined with it. The new host then gets the old " +
    "one's name, settings, networks and services. If the new host has joined already, or this command was interrupted, specify " +
    "the host with --with. The old peer may have been revoked before. Exits with 6 if a step needs a peer that is down.";
  static override examples = ["arctic peers replace lyon", "arctic peers replace lyon --with spare --yes"];
  static override args = {
    peer: Args.string({ required: true, ignoreStdin: true, description: "Name or id of the dead peer." }),
  };
  static override flags = {
    with: Flags.string({ helpValue: "PEER", summary: "Name or id of the member that takes its place." }),
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersReplace);
    const session = await this.connect(flags);
    const { client } = session;
    const before = await readConfiguration(client);
    const given = flags.with === undefined ? undefined : pickPeer(before.peers, flags.with);
    if (given !== undefined && (isEnded(given) || given.is_down === true))
      throw usageFailure(`${flags.with} cannot take over: it is ${isEnded(given) ? "no longer a member" : "down"}.`);
    const { legacy, isMember } = await findOld(client, before, args.peer, given);
    const name = String(legacy.settings.name);
    const heir = given === undefined ? "a new host" : `${given.name} (${given.id})`;
    const revocation = isMember ? " This revokes it permanently." : "";
    await warnIfKeyIsShared(client, legacy.id, `the old ${name}`);
    if ((await warnOfLostFiles(client, legacy.id as Peer["id"])) && isMember)
      say("To keep those files working, restore the host's backup instead: arctic-agent restore FILE");
    const question = oneLine(`Replace ${name} (${legacy.id}) with ${heir}?${revocation}`);
    const foreseen = replacementPlan(legacy, given?.id ?? FUTURE_PEER, before).steps;
    if (!(await this.mayChange(client, changesOf(foreseen), flags, { question }))) return;
    await this.watchDeviceFiles(client);
    if (isMember) {
      await client.deletePeer(legacy.id as Peer["id"], reasonForReplacing(name), name || undefined);
      say(oneLine(`Revoked ${name} (${legacy.id}).`));
    }
    const newId = given?.id ?? (await newHost(session, legacy.id));
    const present = await readConfiguration(client);
    const { steps, notes } = replacementPlan(legacy, newId, present);
    for (const note of notes) say(oneLine(`  !  ${note}`));
    savePeers(session, present.peers);
    const outcome = await carryOut(client, steps, present.peers, `arctic peers replace ${legacy.id} --with ${newId}`);
    // Wait for the failover key. Until the new host has it, the files of its devices would be reported as outdated.
    await awaitKeyAt(client, newId);
    const value = { replaced: legacy.id, peer_id: newId, name, ...outcome, notes };
    this.print(flags, value, () => oneLine(`${name} is now ${newId}.`));
  }
}

/** Finds the peer to replace: a member that is down, or else the most recently revoked peer with that name. */
async function findOld(
  client: Client,
  configuration: Configuration,
  text: string,
  heir: Peer | undefined,
): Promise<{ legacy: Legacy; isMember: boolean }> {
  const { changes } = await readHistory(client, () => false);
  const others = configuration.peers.filter((peer) => !isEnded(peer) && peer !== heir);
  const legacies = legaciesIn(changes).map((legacy) => ({ ...legacy, name: String(legacy.settings.name) }));
  const revoked = legacies.find(({ id }) => id === text) ?? withName(legacies, text)[0];
  if (revoked !== undefined && withName(others, text).length === 0) return { legacy: revoked, isMember: false };
  const peer = pickPeer(configuration.peers, text);
  if (peer.is_down === true) return { legacy: legacyOfMember(peer.id, configuration), isMember: true };
  if (isEnded(peer))
    throw new Failure(EXIT.general, "NOT_FOUND", `the answering peer's history does not say what ${peer.id} had.`, {
      next: "If it was revoked, ask a peer that joined earlier with --peer.",
    });
  throw new Failure(EXIT.general, "PEER_UP", `${peer.name} (${peer.id}) is not down. Nothing was changed.`, {
    next:
      revoked === undefined
        ? `If it has only just stopped, try again in a few seconds. To replace it anyway, first revoke it: arctic peers delete ${peer.id}`
        : `If it is the new host, run: arctic peers replace ${revoked.id} --with ${peer.id}`,
  });
}

/** Prints a ticket, waits until a host has joined with it, and returns that host's id. */
async function newHost({ client, cluster }: Session, oldId: string): Promise<Peer["id"]> {
  const invited = await invite(client, cluster);
  const { peer_id, expires_at } = invited;
  const again = `arctic peers replace ${oldId} --with ${peer_id}`;
  say(
    `${joinInstructions(invited)}\nWaiting for the host. You can also stop here, and run this once it has joined: ${again}`,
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
