import { type HostLink, isPlainName, vrfsOf } from "../../desired/host-links.ts";
import { BRIDGE_ZONE, LABEL } from "../../desired/mark.ts";
import type { Hook } from "../../nftables/nft-objects.ts";
import { DEVICE_NAME, linkSet, OUR_LINKS } from "./expressions.ts";

/** The rules that end a stage for the packets that none of its later steps concerns. */

export type ShortCut = "not_routed" | "not_ours" | "tunnel_sent" | "answered";

type ByHook = Readonly<Partial<Record<Hook["hook"], readonly string[]>>>;
export type ShortCuts = Readonly<Partial<Record<ShortCut, ByHook>>>;

/** All of Arctic's interfaces. Another interface with such a name only loses the short cut. */
const ANY_OF_OURS = '"ar*"';

export function shortCutsOf(links: readonly HostLink[], tunnelPort: number): ShortCuts {
  const tunnelSent = [`udp sport ${tunnelPort} iif 0 oifname != ${ANY_OF_OURS} return`];
  return {
    not_routed: notRouted(links),
    not_ours: NOT_OURS,
    // The tunnel's encrypted packets are exempt from capture, and so from the leak guard.
    tunnel_sent: { output: tunnelSent, postrouting: tunnelSent },
    answered: { postrouting: [`ct state established oifname != ${DEVICE_NAME} return`] },
  };
}

const isKnownWithout = (...labels: number[]): string => `ct status confirmed ct label ! ${labels.join(",")}`;

const { viaRouter, fromVeth, toVeth, outside, captured, traced, device } = LABEL;

/**
 * The later packets of a flow whose first packet got none of the labels that the hook's steps act on, such as a router's own
 * traffic to the internet. The leak guard comes before this short cut, because a flow may be older than the plan.
 */
export const NOT_OURS: ByHook = {
  prerouting: [`${isKnownWithout(viaRouter, fromVeth, toVeth, outside)} iifname != ${ANY_OF_OURS} return`],
  forward: [`ct state established ct label ! ${captured} iifname != ${ANY_OF_OURS} oifname != ${ANY_OF_OURS} return`],
  postrouting: [
    `${isKnownWithout(fromVeth, toVeth, captured, traced, device)} ct state != related iif != 0 oifname != ${ANY_OF_OURS} return`,
  ],
};

/**
 * Exempts packets that pass the host's IP hooks but not its routing: frames between two ports of a bridge (if
 * br_netfilter is loaded), and the packets of a VRF. They may have any address, including another site's, and the
 * safeguards must not drop them.
 */
export function notRouted(links: readonly HostLink[]): ByHook {
  const bridges = links.filter(({ kind, name }) => kind === "bridge" && isPlainName(name));
  const vrfs = vrfsOf(links).map(({ name }) => name);
  const inVrfs = links.filter(({ name, master = name }) => isPlainName(name) && vrfs.includes(master));
  const toVrf = inVrfs.length === 0 ? [] : [`oifname ${names(inVrfs)} iifname != ${OUR_LINKS} return`];
  const crossing = bridges.map(({ name, mac }) => `iifname "${name}" oifname "${name}" ether daddr != ${mac} return`);
  // In postrouting, only a bridged frame has a link-layer header but no incoming interface.
  const leaving =
    bridges.length === 0 ? [] : [`oifname ${names(bridges)} iif 0 @ll,96,16 != 0 fib saddr type != local return`];
  const prerouting = bridges.length === 0 ? [] : [`ct zone ${BRIDGE_ZONE} return`];
  return { prerouting, forward: [...crossing, ...toVrf], output: toVrf, postrouting: [...leaving, ...toVrf] };
}

const names = (links: readonly HostLink[]): string => linkSet(links.map(({ name }) => name));
