import { type Chain, PRIORITY } from "./nft-objects.ts";

/** More than the 30 hops that traceroute tries. */
const HIGHEST = 32;

/**
 * Increments a low hop limit to offset the decrement when the inner namespace forwards the packet, so that traceroute
 * shows each gateway once. nft has no addition, so each value has its own chain.
 */
export function hiddenHopChains(): Chain[] {
  const limits = Array.from({ length: HIGHEST }, (_, at) => at + 1);
  const byLimit = `vmap { ${limits.map((limit) => `${limit} : goto hop_${limit}`).join(", ")} }`;
  return [
    ...limits.map((limit) => ({
      name: `hop_${limit}`,
      rules: [`ip ttl set ${limit + 1}`, `ip6 hoplimit set ${limit + 1}`],
    })),
    {
      name: "hidden_hop",
      hook: { hook: "prerouting", type: "filter", priority: PRIORITY.filter },
      rules: [
        `ip ttl > ${HIGHEST} return`,
        `ip6 hoplimit > ${HIGHEST} return`,
        // Skip the TCP that Pegasus proxies, because Pegasus passes the hop limit on unchanged.
        "meta l4proto tcp ct state untracked return",
        "meta l4proto tcp ct mark 0 return",
        `ip ttl ${byLimit}`,
        `ip6 hoplimit ${byLimit}`,
      ],
    },
  ];
}
