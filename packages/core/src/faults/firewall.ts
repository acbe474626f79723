/** Conflicts with the firewalls of other programs. */

import { type Advice, advice, onItsHost } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

/** Identifies a firewall's chain. `tool` is the program that lists the chain. */
export type ChainFacts = Facts<"tool" | "family" | "table" | "chain">;

/** `command` lets the dropped packets pass, in the syntax of the host's own firewall. */
type DropFacts<Name extends string> = ChainFacts & Facts<"command" | Name>;

const chainText = ({ tool, family, table, chain }: ChainFacts): string =>
  `the firewall's chain ${chain} of table ${family} ${table}${tool === "nft" ? "" : `, which ${tool} lists,`}`;

const drops = (facts: DropFacts<never>, packets: string): Advice =>
  advice(
    `${chainText(facts)} drops ${packets}`,
    onItsHost(
      "If they should pass, add this rule to that firewall's own configuration, so that it stays",
      "sh",
      "-c",
      facts.command,
    ),
  );

/** An empty interface name stands for the host itself. */
const direction = ({ in_link, out_link }: Facts<"in_link" | "out_link">): string =>
  `from ${in_link || "this host"} to ${out_link || "this host"}`;

export const FIREWALL_FAULTS = {
  firewall_drops: {
    /** `in_links` is a list with spaces between the names. */
    service: (facts: DropFacts<"service" | "in_links" | "destination">) =>
      drops(
        facts,
        `the packets of ${facts.service} from ${facts.in_links.replaceAll(" ", " and ")} to ${facts.destination}`,
      ),
    rules: (facts: DropFacts<"in_link" | "out_link">) =>
      drops(facts, `the packets that rules allow ${direction(facts)}`),
    traced_flow: (facts: DropFacts<"in_link" | "out_link">) => drops(facts, `its packets ${direction(facts)}`),
  },
  firewall_not_tested: (facts: ChainFacts & Facts<"in_link" | "out_link">) =>
    `the host routes it ${direction(facts)}. Not tested: ${chainText(facts)} has rules that may drop or change it`,
  port_closed: {
    tcp: (facts: DropFacts<"port">) => drops(facts, `links from other hosts on TCP port ${facts.port}`),
    tunnel: (facts: DropFacts<"port">) => drops(facts, `the tunnel's packets on UDP port ${facts.port}`),
  },
  device_port_closed: (facts: DropFacts<"port">) => drops(facts, `packets from devices on UDP port ${facts.port}`),
  resolver_port_closed: (facts: DropFacts<"in_link" | "port">) =>
    drops(facts, `DNS queries from ${facts.in_link}, which Arctic redirects from port 53 to port ${facts.port}`),
  uplink_open: (facts: ChainFacts & Facts<"uplink" | "lan" | "veth">) =>
    `${chainText(facts)} keeps machines on the uplink ${facts.uplink} out of ${facts.lan}, but lets them into ${facts.veth} and so to the far site: in the rule that accepts packets to arx-*, specify the incoming interface ${facts.lan}`,
} satisfies FaultTable;
