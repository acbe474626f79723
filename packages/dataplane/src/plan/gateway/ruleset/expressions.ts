import { HOST_MARK_MASK, markText } from "../../desired/mark.ts";
import { DEVICE_LINK, VXLAN_PREFIX } from "../../desired/names.ts";
import { VETH } from "../../desired/veth.ts";
import { FAMILY } from "../../nftables/nft-objects.ts";

/** The parts of rules that several steps of the host's table share. */

export const VETH_NAME = `"${VETH.host.name}"`;
/** The veth. On a host without an inner namespace, also the tunnels to peers. */
export const OUR_LINKS = `"${VXLAN_PREFIX}*"`;
export const DEVICE_NAME = `"${DEVICE_LINK}"`;

/** Matches a packet that leaves the host, but not into the veth. */
export const LEAVES = `oifname != ${OUR_LINKS} oifname != "lo"`;

/** An anonymous set of interface names. */
export const linkSet = (links: Iterable<string>): string => `{ ${[...links].map((link) => `"${link}"`).join(", ")} }`;

/** The bits of a packet's mark that belong to other programs. */
export const FOREIGN_BITS = markText(~HOST_MARK_MASK >>> 0);

export const setMark = (mark: number): string => `meta mark set meta mark & ${FOREIGN_BITS} | ${markText(mark)}`;

/** Translates the source to itself, so that no later NAT rule changes it. */
export const keepSource = (family: 4 | 6): string => `snat ${FAMILY[family].ip} to ${FAMILY[family].ip} saddr`;

/**
 * Matches a packet between one of the host's networks and another site's network. `own` is the address field that lies
 * in the host's network.
 */
export function betweenSites(family: 4 | 6, own: "saddr" | "daddr" = "saddr"): string {
  const { ip } = FAMILY[family];
  return `${ip} ${own} @own${family} ${ip} ${own === "saddr" ? "daddr" : "saddr"} @networks${family}`;
}
