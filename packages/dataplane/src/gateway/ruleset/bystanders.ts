import { type HostLink, isPlainName, vrfsOf } from "../../planning/host-links.ts";
import { linkSet, OUR_LINKS } from "./expressions.ts";
import type { Exemptions } from "./stages.ts";

/**
 * Exempts packets that pass the host's IP hooks but not its routing: frames between two ports of a bridge (if
 * br_netfilter is loaded), and the packets of a VRF. They may have any address, including another site's, and the
 * safeguards must not drop them.
 */
export function bystanderExemptions(links: readonly HostLink[]): Exemptions {
  const bridges = links.filter(({ kind, name }) => kind === "bridge" && isPlainName(name));
  const vrfs = vrfsOf(links).map(({ name }) => name);
  const inVrfs = links.filter(({ name, master = name }) => isPlainName(name) && vrfs.includes(master));
  const toVrf = inVrfs.length === 0 ? [] : [`oifname ${names(inVrfs)} iifname != ${OUR_LINKS} return`];
  const crossing = bridges.map(({ name, mac }) => `iifname "${name}" oifname "${name}" ether daddr != ${mac} return`);
  // In postrouting, only a bridged frame has a link-layer header but no incoming interface.
  const leaving =
    bridges.length === 0 ? [] : [`oifname ${names(bridges)} iif 0 @ll,96,16 != 0 fib saddr type != local return`];
  return { forward: [...crossing, ...toVrf], output: toVrf, postrouting: [...leaving, ...toVrf] };
}

const names = (links: readonly HostLink[]): string => linkSet(links.map(({ name }) => name));
