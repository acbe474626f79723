/** Tells the operator what an irreversible command costs, before the command asks for a confirmation. */

import { ApiError, type Client, type Peer } from "@arctic/client";
import { isEnded, type Losses, lossesWithout, shortNames } from "@arctic/controlplane";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";
import { namesText } from "./file-watch.ts";

/** Lists the devices whose files stop working for good when their gateway is revoked or leaves. Returns true if there are any. */
export async function warnOfLostFiles(client: Client, peerId: Peer["id"], hasHeir = false): Promise<boolean> {
  const { devices } = await readLosses(client, peerId);
  const { delegation } = (await client.getSignIn().catch(() => undefined)) ?? {};
  if (!hasHeir && delegation?.gateways.some(({ peer_id }) => peer_id === peerId))
    say(
      `Warning: people sign in at this gateway, and must enrol their devices again at another. Only arctic peers replace keeps them. Otherwise name the other gateway with arctic sign-in setup --remove-peer ${peerId} --peer GATEWAY --page-url URL`,
    );
  if (devices.length === 0) return false;
  const advice = "Each needs a new file from another gateway.";
  say(oneLine(`Warning: the files of these devices will stop working: ${listText(devices)}. ${advice}`));
  return true;
}

/**
 * Lists what a cluster loses when its peer moves to another cluster. Returns true if it loses anything.
 * @param when completes the sentence, such as "when another cluster adds hq"
 */
export async function warnOfLostConfiguration(client: Client, peerId: Peer["id"], when: string): Promise<boolean> {
  const lost = Object.entries(await readLosses(client, peerId)).filter(([, names]) => names.length > 0);
  if (lost.length === 0) return false;
  say(oneLine(`Warning: ${when}, its present cluster loses the following, and nothing is carried over:`));
  for (const [what, names] of lost) say(`  ${what}: ${oneLine(listText(names))}`);
  say("To move all hosts into another cluster and keep the configuration, use arctic cluster merge.");
  return true;
}

/** A refused read does not fail the command, because a caller may be allowed to remove a peer but not to read devices. */
async function readLosses(client: Client, peerId: Peer["id"]): Promise<Losses> {
  try {
    const [peers, networks, devices, failovers, rules, servers, domains] = await Promise.all([
      client.allPeers(),
      client.allNetworks(),
      client.allDevicesWithEnrolled(),
      client.allFailovers(),
      client.allRules(),
      client.allServers(),
      client.allDomains(),
    ]);
    const members = peers.filter((peer) => !isEnded(peer)).map(({ id }) => id);
    return lossesWithout(peerId, { members, networks, devices, failovers, rules, names: [...servers, ...domains] });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    say(oneLine(`Warning: cannot tell which networks and devices depend on this peer: ${error.message}.`));
    return { networks: [], devices: [], rules: [] };
  }
}

function listText(names: readonly string[]): string {
  return namesText(names.map((name) => ({ name })));
}

/** Names the clients that lose their DNS with the answering gateway's resolver. Returns false if none is known. */
export async function warnOfDnsClients(client: Client): Promise<boolean> {
  const { clients = [] } = (await client.getResolver().catch(() => undefined)) ?? {};
  if (clients.length > 0)
    say(
      oneLine(
        `Warning: these clients have used this gateway for DNS within a day, and need another server: ${shortNames(clients)}.`,
      ),
    );
  return clients.length > 0;
}
