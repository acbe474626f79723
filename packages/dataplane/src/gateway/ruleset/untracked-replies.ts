import { formatCidr, parseCidr } from "../../addresses/cidr.ts";
import type { Leg } from "../../contract/legs.ts";
import { type Chain, FAMILY } from "../../nftables/nft-objects.ts";
import { linkSet, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * The return path into the veth relies on connection tracking. A reply without an entry there would take the default route with
 * the far client's address. That can happen at a hub and in Transparent Mode, so these chains drop untracked replies there.
 */
export function untrackedReplyChains(legs: readonly Leg[], uplinks: ReadonlySet<string>): Chain[] {
  const exits = legs.filter(({ role }) => role === "exit");
  const isHub = exits.length > 0 && exits.length < legs.length;
  const replies = [
    ...(isHub ? [`iifname ${VETH_NAME}`] : []),
    // The host captures all packets to the clients of rules anyway.
    ...exits.filter(({ fullyTransparent, byRules }) => fullyTransparent && !byRules).flatMap(repliesOf),
  ];
  if (replies.length === 0 || uplinks.size === 0) return [];
  return [
    { name: "untracked_reply", rules: [...new Set(replies)].map((match) => `${match} drop`) },
    step("untracked_replies", [
      `oifname != ${linkSet(uplinks)} return`,
      "ct state invalid goto untracked_reply",
      "ct state new tcp flags & syn == 0 goto untracked_reply",
    ]),
  ];
}

/** Matches the packets from the service's servers to its clients, for each route that names one of them. */
function repliesOf({ routes }: Leg): string[] {
  return routes.flatMap(({ source_cidr = "", dest_cidr = "" }) => {
    const sides = Object.entries({ saddr: parseCidr(dest_cidr), daddr: parseCidr(source_cidr) });
    const matches = sides.flatMap(([side, network]) =>
      network === undefined || network.prefix === 0
        ? []
        : `${FAMILY[network.family].ip} ${side} ${formatCidr(network)}`,
    );
    return matches.length === 0 ? [] : matches.join(" ");
  });
}
