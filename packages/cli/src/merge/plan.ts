/** Plans a merge, and refuses it if anything stands in its way. Changes nothing. */

import type { ChangeEffects } from "@arctic/client";
import { ApiError, MAX_DIALLED, type MemberAddress, type Peer, type Service, type UndoneChange } from "@arctic/client";
import { isAgent } from "@arctic/controlplane";
import { EXIT, Failure } from "../host/failure.ts";
import type { RootKey } from "../license/root-key.ts";
import { isPeerDown } from "../session/pick.ts";
import { oneLine } from "../view/table.ts";
import { type CarriedConfiguration, carriedConfiguration } from "./configuration.ts";
import type { Side } from "./side.ts";

export interface MergePlan extends Omit<CarriedConfiguration, "refusals"> {
  readonly older: Side;
  readonly younger: Side;
  /** The services to approve in the older cluster. */
  readonly approvals: readonly Service[];
  /** In the order of the moves. */
  readonly moves: readonly Move[];
  /** The removals in the older cluster that the change set undoes. */
  readonly undoes: readonly UndoneChange[];
  /** Present if the hosts move to the older cluster's license: the key of their present license. */
  readonly licenseKey?: RootKey | undefined;
  /** The effects in the older cluster. */
  readonly effects: ChangeEffects | undefined;
}

export interface Move {
  readonly host: Peer;
  /** The member of the older cluster that the host can reach. */
  readonly to: MemberAddress;
}

/** Throws a Failure that lists each reason against the merge. */
export async function planMerge(older: Side, younger: Side, key?: RootKey): Promise<MergePlan> {
  const refuseIfAny = (refusals: readonly string[]) => {
    if (refusals.length === 0) return;
    const lines = refusals.map((one) => `\n  - ${oneLine(one)}`).join("");
    throw new Failure(EXIT.general, "MERGE_REFUSED", `${younger.name} cannot merge into ${older.name}:${lines}`, {
      next: "Nothing was changed.",
      details: { obstacles: refusals },
    });
  };
  if (isTransfer(older, younger)) refuseIfAny(await transferRefusals(older, younger, key));
  const arrived = new Set(older.peers.map(({ id }) => id));
  const hosts = younger.peers.filter(({ id }) => !arrived.has(id)).sort((a, b) => turnOf(a) - turnOf(b));
  const services = younger.services.filter(({ source_peer_id }) => !arrived.has(source_peer_id));
  const { refusals: clashes, ...carried } = carriedConfiguration(
    older,
    younger,
    await endpointsOfDevices(older, younger),
  );
  refuseIfAny([
    ...licenseRefusals(older, younger, hosts.length, services.length),
    ...hostRefusals(older, younger, hosts),
    ...approvalRefusals(older, younger, services),
    ...clashes,
  ]);

  const refusals: string[] = [];
  const keepRefusal = (context: string) => (error: unknown) => {
    if (!(error instanceof ApiError) || error.status === 401 || error.status === 403) throw error;
    refusals.push(`${context}: ${error.message}`);
    return undefined;
  };
  const checked = await older.client
    .checkChanges(carried.changes, { joining: carried.joining })
    .catch(keepRefusal(`in ${older.name}`));
  const members = addressesOf(older);
  if (members.length === 0) refuseIfAny([`no host of ${older.name} announces an address`]);
  const moves = await Promise.all(
    hosts.map(async (host): Promise<Move[]> => {
      const answer = await younger.client
        .viaPeer(host.id)
        .checkMove({ members })
        .catch(keepRefusal(`${host.name} cannot be asked through ${younger.client.currentEndpoint()}`));
      if (answer?.reached !== undefined) return [{ host, to: answer.reached }];
      const tried = members.map(({ address }) => address).join(", ");
      if (answer !== undefined)
        refusals.push(`${host.name} reaches no host of ${older.name}: open one of ${tried} to it`);
      return [];
    }),
  );
  refuseIfAny(refusals);
  const approvals = services.filter(({ approval }) => approval === "approved" || older.access.requires_approval);
  return {
    ...carried,
    older,
    younger,
    licenseKey: isTransfer(older, younger) ? key : undefined,
    approvals,
    moves: moves.flat(),
    effects: checked?.effects,
    undoes: checked?.undoes ?? [],
  };
}

/** A host moves before those that relay requests to it: the host that answers the CLI, and that host's neighbours. */
function turnOf({ is_local, state }: Peer): number {
  if (is_local) return 2;
  return state === "connected" ? 1 : 0;
}

/** Reads the endpoints that the older cluster's default would replace. */
async function endpointsOfDevices(older: Side, younger: Side): Promise<Map<string, string | undefined>> {
  const endpoints = new Map<string, string | undefined>();
  if (older.defaults.endpoint === undefined || younger.defaults.endpoint !== undefined) return endpoints;
  for (const { name } of younger.devices) endpoints.set(name, (await younger.client.getDevice(name)).tunnel?.endpoint);
  return endpoints;
}

function addressesOf({ peers }: Side): MemberAddress[] {
  const byRank = peers.flatMap(({ id, public_key, addresses, is_follower }) =>
    public_key === undefined || is_follower === true
      ? []
      : addresses.map((address, rank) => ({ rank, member: { peer_id: id, public_key, address } })),
  );
  return byRank
    .sort((a, b) => a.rank - b.rank)
    .map(({ member }) => member)
    .slice(0, MAX_DIALLED);
}

const isTransfer = (older: Side, younger: Side): boolean => older.status.customer_id !== younger.status.customer_id;

async function transferRefusals(older: Side, younger: Side, key: RootKey | undefined): Promise<string[]> {
  if (key === undefined)
    return [
      `they belong to different customers, ${younger.status.customer_id} and ${older.status.customer_id}: add --license-key with the license key of ${younger.name}`,
    ];
  const arrived = new Set(older.peers.map(({ id }) => id));
  const hosts = younger.peers.filter((peer) => isAgent(peer) && !isPeerDown(peer) && !arrived.has(peer.id));
  const found = hosts.map(async ({ id }) => {
    const { license_root } = await younger.client.viaPeer(id).getMergeFacts();
    return license_root.public_key === key.root.public_key
      ? []
      : [`--license-key is not the license key of ${younger.name}`];
  });
  return [...new Set((await Promise.all(found)).flat())];
}

function licenseRefusals(older: Side, younger: Side, newHosts: number, newServices: number): string[] {
  const { license_id, max_nodes, max_services, state } = older.status.license;
  if (!isTransfer(older, younger) && older.license.hash !== younger.license.hash)
    return [
      `they have different licenses, ${younger.status.license.license_id} and ${license_id}: install one that replaces both in each cluster, with arctic license update`,
    ];
  const refusals: string[] = [];
  const hosts = older.peers.length + newHosts;
  const services = older.services.length + newServices;
  const larger = "install a larger license in each cluster";
  if (state === "read_only" || state === "suspended")
    refusals.push("the license has expired: renew it in each cluster");
  if (hosts > max_nodes)
    refusals.push(`together they have ${hosts} hosts, and the license allows ${max_nodes}: ${larger}`);
  if (services > max_services)
    refusals.push(`together they have ${services} services, and the license allows ${max_services}: ${larger}`);
  if (younger.facts.has_license_decisions && !isTransfer(older, younger))
    refusals.push(
      `${younger.name} was recovered by license, so its decisions would also count in ${older.name}: add its hosts one by one with arctic peers add`,
    );
  return refusals;
}

function hostRefusals(older: Side, younger: Side, hosts: readonly Peer[]): string[] {
  const taken = new Set(older.peers.map(({ name }) => name.toLowerCase()));
  const ended = new Set(older.endedPeers.map(({ id }) => id));
  const outdated = [older, younger].flatMap(({ access }) => access.outdated_peers);
  return [
    ...[...older.peers, ...hosts]
      .filter(({ is_down, is_agent_down }) => is_down === true || is_agent_down === true)
      .map(({ id, name }) => `${name || id} is down: start it, or revoke it with arctic peers delete`),
    ...outdated.map(({ name }) => `${name} is too old to merge: upgrade it to 0.9 first`),
    ...hosts.flatMap(({ id, name, is_follower }) => {
      if (is_follower === true)
        return `${name} runs no agent, so it cannot be moved: revoke it, and add it again later`;
      if (ended.has(id)) return `${older.name} has removed ${name} for good: revoke it in ${younger.name} too`;
      return taken.has(name.toLowerCase())
        ? `both clusters have a host named ${name}: rename one with arctic peers update`
        : [];
    }),
  ];
}

/** An approval that is missing must neither be granted nor become unnecessary through the merge. */
function approvalRefusals(older: Side, younger: Side, services: readonly Service[]): string[] {
  if (!younger.access.requires_approval) return [];
  if (!older.access.requires_approval)
    return [`only ${younger.name} requires approvals of services: run arctic services approve --all in ${older.name}`];
  return services
    .filter(({ approval }) => approval !== "approved")
    .map(({ name }) => `the service ${name} of ${younger.name} lacks an approval: approve it or delete it`);
}
