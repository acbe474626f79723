/** Changes to networks and rules that several commands share. */
import type { Client, Network } from "@arctic/client";
import { forbiddenRangeText } from "@arctic/controlplane";
import type { PeerId } from "@arctic/core";
import { Access, isMappable, MOST, readName } from "@arctic/core/access";
import { EXIT, Failure, usageFailure, valueFrom } from "../host/failure.ts";
import { freeName, nameFrom, networkFieldsFrom } from "./flags.ts";

/** Returns the item with this name. Throws a Failure if there is none. */
export function pickNamed<T extends { readonly name: string }>(
  what: "network" | "device" | "rule" | "server" | "group",
  all: readonly T[],
  text: string,
): T {
  const name = valueFrom(`the ${what}`, text, readName);
  const found = all.find((one) => one.name === name);
  if (found !== undefined) return found;
  const candidates = all.map((one) => one.name);
  throw new Failure(EXIT.general, "NOT_FOUND", `there is no ${what} "${text}".`, {
    next:
      all.length === 0 ? `The cluster has no ${what}s.` : `Existing ${what}s: ${candidates.slice(0, 20).join(", ")}`,
    details: { candidates },
  });
}

/** Like {@link pickNamed}, but the text may also be the addresses by which other sites know the network. */
export function pickNetwork(all: readonly Network[], text: string): Network {
  return all.find(({ cidr, as = cidr }) => as === text) ?? pickNamed("network", all, text);
}

export interface SiteFlags {
  readonly network?: string | undefined;
  readonly "network-name"?: string | undefined;
  readonly group?: readonly string[] | undefined;
  readonly as?: string | undefined;
  readonly masquerade?: boolean | undefined;
}

/**
 * Creates the network for a new peer's LAN, if the flags name a LAN. Replaces the network of an earlier invitation that
 * no host has used.
 * @param peerName absent if the peer has no name yet
 */
export async function addSite(
  client: Client,
  flags: SiteFlags,
  peer: PeerId,
  peerName?: string,
): Promise<Network | undefined> {
  const change = await siteChange(client, flags, peer, peerName);
  if (change === undefined) return undefined;
  const writer = change.if_new ? client.ifNew() : client.ifMatch(change.if_match);
  return writer.putNetwork(change.name, change.value);
}

/** Returns the change that {@link addSite} makes. */
export async function siteChange(client: Client, flags: SiteFlags, peer: PeerId, peerName?: string) {
  const { network: cidr, group, as, masquerade } = flags;
  if (cidr === undefined) return undefined;
  const [networks, peers] = await Promise.all([client.allNetworks(), client.allPeers()]);
  const unused = networks.find(
    (one) =>
      (one.as ?? one.cidr) === (as ?? cidr) &&
      one.name === (flags["network-name"] ?? one.name) &&
      !peers.some(({ id }) => one.peer_ids.includes(id)),
  );
  const name = flags["network-name"] ?? unused?.name ?? freeName(siteName(as ?? cidr, peerName), networks);
  const value = { ...networkFieldsFrom({ group, as, masquerade }, []), cidr, peer_ids: [peer] };
  return { type: "network" as const, name, value, if_new: unused === undefined, if_match: unused?.etag };
}

function siteName(cidr: string, peerName: string = cidr): string {
  return nameFrom(peerName, cidr);
}

/** Throws a usage failure if {@link addSite} would refuse the flags even in a cluster without networks. */
export function checkSite(flags: SiteFlags, peerName?: string): void {
  const { network: cidr, group, as } = flags;
  if (cidr === undefined) return;
  const next = "Nothing was changed.";
  const forbidden = forbiddenRangeText(cidr) ?? forbiddenRangeText(as);
  if (forbidden !== undefined) throw usageFailure(`${forbidden}.`, next);
  if (as !== undefined && as !== cidr && !isMappable(cidr, as))
    throw usageFailure(`--as ${as} must have the same address family and prefix length as --network ${cidr}.`, next);
  const { groups = [] } = networkFieldsFrom({ group }, []);
  if (groups.length > MOST.groups) throw usageFailure(`--group has more than ${MOST.groups} groups.`, next);
  const name = flags["network-name"] ?? siteName(as ?? cidr, peerName);
  const problem = new Access([], []).problemOfNetwork({ name, cidr, as, groups, peer_ids: [], masquerade: false });
  if (problem !== undefined) throw usageFailure(`the network ${name} ${problem}.`, next);
}
