import type { Chain } from "../nftables/nft-objects.ts";
import { type HostLink, isPlainName, vrfsOf } from "../planning/host-links.ts";
import { FIRST } from "./return-path.ts";

/**
 * Packets that cross the host's IP hooks, but not its routing: frames between two ports of a bridge, once br_netfilter is loaded,
 * and the packets of a VRF. They may have any address, also one of another site. No safeguard may drop them.
 */

const SPARING_HOOK = /^type (?:filter(?! hook output)|route) hook (forward|postrouting|output) priority (\S+);/;

/** Makes the chains that drop or reroute packets skip these. The first chain of a hook only clears marks. */
export function sparingBystanders(chains: readonly Chain[], links: readonly HostLink[]): Chain[] {
  const bridges = links.filter(({ kind, name }) => kind === "bridge" && isPlainName(name));
  const vrfs = vrfsOf(links).map(({ name }) => name);
  const inVrfs = links.filter(({ name, master = name }) => isPlainName(name) && vrfs.includes(master));
  const toVrf = inVrfs.length === 0 ? [] : [`oifname ${names(inVrfs)} iifname != "arx-*" return`];
  const spared: Readonly<Record<string, readonly string[]>> = {
    forward: bridges.map(({ name, mac }) => `iifname "${name}" oifname "${name}" ether daddr != ${mac} return`),
    // Only a bridged frame has a link header here without having an incoming link.
    postrouting:
      bridges.length === 0 ? [] : [`oifname ${names(bridges)} iif 0 @ll,96,16 != 0 fib saddr type != local return`],
  };
  return chains.map((chain) => {
    const [first = "", ...rules] = chain.rules;
    const [, hook = "", priority] = SPARING_HOOK.exec(first) ?? [];
    if (priority === undefined || Number(priority) === FIRST) return chain;
    return { ...chain, rules: [first, ...(spared[hook] ?? []), ...toVrf, ...rules] };
  });
}

const names = (links: readonly HostLink[]): string => `{ ${links.map(({ name }) => `"${name}"`).join(", ")} }`;
