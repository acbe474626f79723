/** The values with which forms start. Pure. */
import type { Report } from "@arctic/client";
import { ALL, overlaps } from "@arctic/core/access";
import { formatCidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { nameLike } from "@arctic/core/internal";
import { isContainerBridge } from "@arctic/core/internal/base";
import type { State } from "../state/cluster.ts";

const PRIVATE_IPV4 = /^(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.)/;

/** Turns a text into a valid name that is not taken. Returns "" if no name resembles the text. */
export function freeNameLike(text: string, taken: readonly { readonly name: string }[]): string {
  const stem = nameLike(text);
  if (stem === undefined) return "";
  const names = new Set([ALL, ...taken.map(({ name }) => name)]);
  let name = stem;
  for (let number = 2; names.has(name); number += 1) name = `${stem}-${number}`;
  return name;
}

/** Returns the first gateway that has no network yet, or else this peer. */
export function gatewayForNetwork({ peers, networks }: State): string {
  const used = new Set<string>(networks.flatMap(({ peer_ids }) => peer_ids));
  const unused = peers.find(({ id, is_follower }) => !used.has(id) && is_follower !== true);
  return (unused ?? peers.find(({ is_local }) => is_local))?.id ?? "";
}

/** Returns a private network to which the reporting gateway is attached, and that is not one of its networks yet. */
export function unusedLanOf({ networks }: State, report: Report | undefined): string | undefined {
  const used = networks.flatMap(({ cidr, peer_ids }) =>
    peer_ids.some((id) => id === report?.peer_id) ? (parseCidr(cidr) ?? []) : [],
  );
  const { networks: attached = [], uplinks = [] } = report ?? {};
  const lan = attached
    .filter(({ link }) => !isContainerBridge(link) && !uplinks.some(({ name }) => name === link))
    .flatMap(({ cidr }) => (PRIVATE_IPV4.test(cidr) ? (networkOf(cidr) ?? []) : []))
    .find((one) => !used.some((other) => overlaps(one, other)));
  return lan && formatCidr(lan);
}

/** Returns the gateway that has the most devices, or else this peer. */
export function gatewayForDevice({ devices, peers }: State): string | undefined {
  const [busiest] = [...Map.groupBy(devices, ({ peer_id }) => peer_id)].sort(([, a], [, b]) => b.length - a.length);
  return (peers.find(({ id }) => id === busiest?.[0]) ?? peers.find(({ is_local }) => is_local))?.id;
}

export function groupsOf(items: readonly { readonly groups: readonly string[] }[]): string[] {
  return [...new Set(items.flatMap(({ groups }) => groups))].sort();
}
