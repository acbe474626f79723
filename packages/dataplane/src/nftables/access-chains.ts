import { createHash } from "node:crypto";
import { isWholeProtocol, type Match, type PortRange, PROTOCOLS } from "@arctic/core/match";
import { type Cidr, formatCidr } from "../addresses/cidr.ts";
import { ENTRY_ROLE, EXIT_ROLE, markText, REFUSE_ROLE } from "../planning/mark.ts";
import { VXLAN_PREFIX } from "../planning/names.ts";
import type { Ruleset } from "../planning/ruleset.ts";
import { VETH } from "../planning/veth.ts";
import { type Chain, FAMILIES, FAMILY, ICMPV6, type NftSet, setOf } from "./nft-objects.ts";

/**
 * Applies access rules to the packets of filtered services. `to_server` and `to_client` set the mark's refuse bit unless a rule
 * allows the packet. They see every packet, so an open flow ends with its rule. A set remembers what they have allowed. Its name
 * changes with the rules, which empties it.
 */

/** The set whose elements count the denied packets. */
export const DENIALS = "denials";

/** Denied packets that are logged in a second, at most. */
const LOGGED_PER_SECOND = 20;
const REFUSED = markText(REFUSE_ROLE);
const IS_ALLOWED = `meta mark & ${REFUSED} == 0`;
const FORGET_REFUSAL = `meta mark set meta mark & ${markText(~REFUSE_ROLE >>> 0)}`;

/** Where a packet has its client's address, its server's address and its server's port. */
const DIRECTIONS = {
  to_server: { client: "saddr", server: "daddr", port: "dport" },
  to_client: { client: "daddr", server: "saddr", port: "sport" },
} as const;
type Direction = (typeof DIRECTIONS)[keyof typeof DIRECTIONS];

/** The last rule of `capture`. No service has taken a packet that the host has captured. */
export const denyRest = ({ access }: Ruleset): string[] =>
  access === undefined ? [] : [`iifname "${VETH.inner.name}" jump denied`];

/** Counts a packet that an exit refuses. */
export const countDenial = ({ access }: Ruleset): string[] => (access === undefined ? [] : ["jump denied"]);

/** The sets, and the chains that others jump to. Empty if the host has no access rules. */
export function accessParts({ access, denialLogGroup }: Ruleset): { sets: NftSet[]; chains: Chain[] } {
  if (access === undefined) return { sets: [], chains: [] };
  const sets = new AddressSets();
  const rules = (direction: Direction) => access.matches.flatMap((match) => rulesOf(match, direction, sets));
  const [toServer, toClient] = [rules(DIRECTIONS.to_server), rules(DIRECTIONS.to_client)];
  const cache = (family: 4 | 6) => `allowed${family}_${edition}`;
  const edition = digestOf(toServer.join("\n"));
  const keyIn = (family: 4 | 6, { client, server, port }: Direction) =>
    `${FAMILY[family].ip} ${client} . ${FAMILY[family].ip} ${server} . meta l4proto . th ${port}`;
  const deciding = (name: keyof typeof DIRECTIONS, own: readonly string[]): Chain[] => [
    {
      name: `${name}_allowed`,
      // In place of a port ICMP has its checksum.
      rules: FAMILIES.map(
        (family) => `meta l4proto != { icmp, ${ICMPV6} } add @${cache(family)} { ${keyIn(family, DIRECTIONS[name])} }`,
      ),
    },
    {
      name,
      rules: [
        ...FAMILIES.map((family) => `${keyIn(family, DIRECTIONS[name])} @${cache(family)} return`),
        "ct state related return",
        ...own.map((match) => `${match} goto ${name}_allowed`),
        `meta mark set meta mark | ${REFUSED}`,
      ],
    },
  ];
  const log =
    denialLogGroup === undefined
      ? []
      : [`limit rate ${LOGGED_PER_SECOND}/second log group ${denialLogGroup} snaplen 64 queue-threshold 1`];
  return {
    sets: [
      ...sets.all,
      ...FAMILIES.map((family) => {
        const key = `${FAMILY[family].type} . ${FAMILY[family].type} . inet_proto . inet_service`;
        return setOf(cache(family), `${key}; size 65535; flags dynamic,timeout; timeout 1m`, []);
      }),
      setOf("filtered", "mark", access.marks.map(markText)),
      setOf(DENIALS, "nf_proto; counter", ["ipv4", "ipv6"]),
    ],
    chains: [
      { name: "denied", rules: [`meta nfproto @${DENIALS}`, ...log] },
      ...deciding("to_server", toServer),
      ...deciding("to_client", toClient),
      ...ANSWER_CHAINS,
    ],
  };
}

/** For a packet that a filtered route takes. If no rule allows it, the caller tries its other routes. */
export function filteredChains({ access }: Ruleset, name: "entry" | "exit", allowed: string): Chain[] {
  const forget = name === "entry" ? `meta mark set ${markText(0)}` : `${FORGET_REFUSAL} ct mark set ${markText(0)}`;
  const rules = ["jump to_server", `${IS_ALLOWED} goto ${allowed}`, forget];
  return access === undefined ? [] : [{ name: `filtered_${name}`, rules }];
}

const VXLAN_LINKS = `"${VXLAN_PREFIX}*"`;
const hasRole = (role: number): string => `ct mark & ${markText(role)} != 0`;

/** Checks the packets that the lookups of entry and exit do not see: replies, and flows that a server began (udp-answers.ts). */
const ANSWER_CHAINS: readonly Chain[] = [
  { name: "filtered_reply", rules: ["jump to_client", `${IS_ALLOWED} accept`, "jump denied", "drop"] },
  {
    // The server may have a rule of its own for this flow.
    name: "filtered_answer",
    rules: ["jump to_server", `${IS_ALLOWED} accept`, FORGET_REFUSAL, "goto filtered_reply"],
  },
  {
    name: "filtered_flows",
    rules: [
      "type filter hook forward priority mangle - 1; policy accept;",
      "ct mark != @filtered accept",
      `iifname ${VXLAN_LINKS} ct direction original ${hasRole(ENTRY_ROLE)} goto filtered_answer`,
      `iifname ${VXLAN_LINKS} ct direction reply ${hasRole(EXIT_ROLE)} goto filtered_answer`,
      `oifname ${VXLAN_LINKS} ct direction original ${hasRole(EXIT_ROLE)} goto filtered_answer`,
      `oifname ${VXLAN_LINKS} ct direction reply ${hasRole(ENTRY_ROLE)} goto filtered_answer`,
      "ct direction reply goto filtered_reply",
    ],
  },
];

/** The conditions of a match: one for each family and protocol. */
function rulesOf(
  { sources, destinations, ports }: Match,
  { client, server, port }: Direction,
  sets: AddressSets,
): string[] {
  return FAMILIES.flatMap((family) => {
    const [from, to] = [sets.textOf(sources, family), sets.textOf(destinations, family)];
    if (from === undefined || to === undefined) return [];
    const addresses = `${FAMILY[family].ip} ${client} ${from} ${FAMILY[family].ip} ${server} ${to}`;
    if (ports === undefined) return [addresses];
    return [...Map.groupBy(ports, ({ protocol }) => protocol)].map(([protocol, ranges]) => {
      const number = family === 6 && protocol === PROTOCOLS.icmp ? ICMPV6 : protocol;
      return `meta l4proto ${number} ${ranges.some(isWholeProtocol) ? "" : `th ${port} ${portsText(ranges)} `}${addresses}`;
    });
  });
}

function portsText(ranges: readonly PortRange[]): string {
  const texts = ranges.map(({ first, last }) => (first === last ? first : `${first}-${last}`));
  return texts.length === 1 ? texts.join() : `{ ${texts.join(", ")} }`;
}

/** Gives each list of several networks a set. It is named by its contents, because nft is slow to change a set of intervals. */
class AddressSets {
  readonly #setByName = new Map<string, NftSet>();
  readonly #textsByList = new Map<readonly Cidr[], (string | undefined)[]>();

  get all(): NftSet[] {
    return [...this.#setByName.values()];
  }

  /** `undefined` if the list has no network of the family. */
  textOf(list: readonly Cidr[], family: 4 | 6): string | undefined {
    const texts = this.#textsByList.get(list) ?? FAMILIES.map((one) => this.#add(list, one));
    this.#textsByList.set(list, texts);
    return texts[FAMILIES.indexOf(family)];
  }

  #add(list: readonly Cidr[], family: 4 | 6): string | undefined {
    const networks = list.filter((network) => network.family === family).map(formatCidr);
    if (networks.length < 2) return networks[0];
    const name = `addresses_${digestOf(networks.join())}`;
    this.#setByName.set(name, setOf(name, `${FAMILY[family].type}; flags interval`, networks));
    return `@${name}`;
  }
}

const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 16);
