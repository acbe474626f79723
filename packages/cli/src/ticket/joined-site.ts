/** Adds the LAN of a host that has just joined. A network needs an operator's signature, which a ticket cannot give. */
import type { Client, ClusterStatus, PolicyChange } from "@arctic/client";
import { commandText } from "@arctic/core/faults";
import { addSite, type SiteFlags, siteChange } from "../access/changes.ts";
import { adviseOnRouter } from "../access/router-routes.ts";
import { endpointsOf } from "../config/config.ts";
import { configPathOf, readConfig } from "../config/config-file.ts";
import { configFailure, EXIT } from "../host/failure.ts";
import { credentialsOf, openClient, pinned, trustOfCluster } from "../session/clients.ts";
import type { LocalAgent } from "../session/local-agent.ts";
import type { SessionFlags } from "../session/session.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

/**
 * Adds the network that the flags name, if the ticket has not brought it and the configuration has a credential for the
 * cluster. Without a credential, prints the command for an operator, and sets the exit code for a partial result.
 */
export async function addJoinedSite(
  local: LocalAgent,
  { cluster_id, peer_id, peers }: ClusterStatus,
  flags: SiteFlags & Pick<SessionFlags, "config">,
  preview: (operator: Client, change: PolicyChange) => Promise<unknown>,
): Promise<void> {
  const { network: cidr } = flags;
  const own = (await local.client.allNetworks()).filter(({ peer_ids }) => peer_ids.includes(peer_id));
  for (const { name } of own) await adviseOnRouter(local.client, name);
  if (cidr === undefined) return;
  const peerName = peers.find((peer) => peer.peer_id === peer_id)?.name ?? peer_id;
  const known = readConfig(configPathOf(flags)).clusters[cluster_id];
  const auth = known && credentialsOf(known);
  const operator = auth && openClient({ endpoints: [local.url], trust: pinned(local.tlsFingerprint), auth });
  const present = own.find((one) => one.cidr === cidr);
  if (present !== undefined) {
    say(`${cidr} is the network ${present.name}.`);
    if (settingsOf(flags).length > 0)
      say(`It exists already, so its settings were kept. To see them: arctic networks get ${present.name}`);
    return;
  }
  const change = operator && (await siteChange(operator, flags, peer_id, peerName));
  if (operator && change) await preview(operator, change);
  const added = operator && (await addSite(operator, flags, peer_id, peerName));
  if (added !== undefined) return say(`${cidr} is the network ${added.name}.`);
  const command = commandText(["arctic", "networks", "add", cidr, "--peer", peerName, ...settingsOf(flags)]);
  say(
    oneLine(
      `The host has joined, but only an operator can add its network. On the host where the ticket was made, run: ${command}`,
    ),
  );
  process.exitCode = EXIT.partial;
}

/** Returns the flags of `networks add` for the network's settings. */
function settingsOf({ "network-name": name, group = [], as, masquerade }: SiteFlags): string[] {
  return [
    ...(name === undefined ? [] : ["--name", name]),
    ...group.flatMap((text) => ["--group", text]),
    ...(as === undefined ? [] : ["--as", as]),
    ...(masquerade === true ? ["--masquerade"] : []),
  ];
}

/** Opens a client of the cluster that this host is about to join. Throws a Failure if the configuration does not have it. */
export function operatorClient(clusterId: string, flags: Pick<SessionFlags, "config">): Client {
  const known = readConfig(configPathOf(flags)).clusters[clusterId];
  if (known === undefined)
    throw configFailure(
      "this host has no credential for the cluster, so --network would add no network. Nothing was changed.",
      "On an operator's host, run: arctic peers invite --network CIDR --dry-run",
    );
  return openClient({ endpoints: endpointsOf(known), trust: trustOfCluster(known), auth: credentialsOf(known) });
}
