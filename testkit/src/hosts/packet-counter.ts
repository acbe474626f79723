import type { Host, World } from "./world.ts";

export interface Counted {
  readonly packets: number;
  readonly bytes: number;
}

/**
 * Counts the packets that match any of the nftables expressions: inbound packets before the host's other rules, and
 * outbound packets after them. Returns a function that reads the totals. A host can have only one such counter.
 */
export async function countPackets(
  world: World,
  host: Host,
  matches: readonly string[],
): Promise<() => Promise<Counted>> {
  const rules = matches.map((match) => `${match} counter;`).join(" ");
  const chain = (hook: string, priority: number) =>
    `chain ${hook} { type filter hook ${hook} priority ${priority}; ${rules} };`;
  await world.inside(host, "nft", `table inet counted { ${chain("prerouting", -500)} ${chain("postrouting", 500)} }`);
  return async () => {
    const text = await world.inside(host, "nft", "list", "table", "inet", "counted");
    const counters = [...text.matchAll(/packets (\d+) bytes (\d+)/g)];
    const sum = (at: number) => counters.reduce((total, counter) => total + Number(counter[at]), 0);
    return { packets: sum(1), bytes: sum(2) };
  };
}
