import { isWholeProtocol, type Match, type PortRange, PROTOCOLS } from "@arctic/core/match";
import { type Cidr, formatCidr } from "../../base/addresses/cidr.ts";
import type { AllowedMatch } from "../contract/route-table.ts";
import { ENTRY_ROLE, EXIT_ROLE, markText, REFUSE_ROLE } from "../desired/mark.ts";
import type { Ruleset } from "../desired/ruleset.ts";
import { VETH } from "../desired/veth.ts";
import { DIVERT_EXCESS, TRACK_EXCESS } from "./excess-chains.ts";
import {
  addressIn,
  type Chain,
  digestOf,
  expiring,
  FAMILIES,
  FAMILY,
  ICMPV6,
  IS_FIRST,
  type NftSet,
  setOf,
} from "./nft-objects.ts";
import { limitChains } from "./service-limits.ts";

/**
 * Applies the access rules to the packets on their routes. `to_server` and `to_client` set the mark's refuse bit unless
 * a rule allows the packet. They see every packet, so deleting a rule ends its open flows. A set caches the allowed
 * flows. The set's name changes with the rules, which empties the cache.
 */

/** The set whose elements count the denied packets. */
export const DENIALS = "denials";

/** The maximum number of denied packets that are logged per second. */
const LOGGED_PER_SECOND = 20;
export const DENIAL_SET = setOf(DENIALS, "nf_proto; counter", ["ipv4", "ipv6"]);

/** Counts a denied packet, and logs it if there is a group. */
export const denialRules = (group: number | undefined): string[] => [
  `meta nfproto @${DENIALS}`,
  ...(group === undefined
    ? []
    : [`limit rate ${LOGGED_PER_SECOND}/second log group ${group} snaplen 64 queue-threshold 1`]),
];

const REFUSED = markText(REFUSE_ROLE);
const IS_ALLOWED = `meta mark & ${REFUSED} == 0`;
const FORGET_REFUSAL = `meta mark set meta mark & ${markText(~REFUSE_ROLE >>> 0)}`;

/** The nft expressions for a packet's client address, server address and server port. */
export interface Direction {
  readonly client: (family: 4 | 6) => string;
  readonly server: (family: 4 | 6) => string;
  readonly port: string;
}
export const TO_SERVER: Direction = {
  client: (family) => `${FAMILY[family].ip} saddr`,
  server: (family) => `${FAMILY[family].ip} daddr`,
  port: "th dport",
};
export const TO_CLIENT: Direction = {
  client: (family) => `${FAMILY[family].ip} daddr`,
  server: (family) => `${FAMILY[family].ip} saddr`,
  port: "th sport",
};
/** Uses the address that the server replied to as the client. Source NAT may have been reversed since. */
export const AS_ANSWERED: Direction = { ...TO_CLIENT, client: (family) => `ct reply ${FAMILY[family].ip} daddr` };
/** The flow as its client started it, before any NAT. Matches packets in both directions. */
export const AS_BEGUN: Direction = {
  client: (family) => `ct original ${FAMILY[family].ip} saddr`,
  server: (family) => `ct original ${FAMILY[family].ip} daddr`,
  port: "ct original proto-dst",
};

/** A proxy cannot carry segments with a signature: MD5 (RFC 2385) or TCP-AO (RFC 5925). */
const SIGNED = ["tcp option 19 exists", "tcp option 29 exists"];

/** Matches a segment from which connection tracking has picked up a running connection. */
const IS_MID_STREAM = "ct state new tcp flags & (syn | ack) == ack";

/** The last rule of `capture`: counts a packet as denied if the host captured it but no route matched. */
export const denyRest = ({ access }: Ruleset): string[] =>
  access === undefined ? [] : [`iifname "${VETH.inner.name}" jump denied`];

/** Counts a packet that an exit refuses. */
export const countDenial = ({ access }: Ruleset): string[] => (access === undefined ? [] : ["jump denied"]);

/** Builds the sets, and the chains that other chains jump to. */
export function accessParts(ruleset: Ruleset): { sets: NftSet[]; chains: Chain[] } {
  const { access, denialLogGroup } = ruleset;
  const sets = new AddressSets();
  const { real = [], mapped = real } = access ?? {};
  const unproxied = (rules: readonly AllowedMatch[], direction: Direction) =>
    sets.conditionsOf(
      rules.filter(({ isProxied }) => !isProxied),
      direction,
    );
  const toServer = unproxied(real, TO_SERVER);
  const toClient = unproxied(real, TO_CLIENT);
  const tcpChain = (name: string, conditions: readonly string[], verdict: string, ...rest: string[]): Chain => ({
    name,
    rules: [...[...SIGNED, ...conditions].map((condition) => `${condition} ${verdict}`), ...rest],
  });
  const resuming = toClient.length === 0 ? [] : [resumingChain(toClient)];
  const toResuming = resuming.map(({ name }) => `${IS_MID_STREAM} jump ${name}`);
  const tcp = [
    ...resuming,
    tcpChain("track_unproxied", [...toServer, ...toClient], "accept", ...TRACK_EXCESS),
    tcpChain("enter_unproxied", toServer, "goto to_tunnel", ...DIVERT_EXCESS, ...toResuming),
  ];
  if (access === undefined) return { sets: [], chains: tcp };
  const allowed = sets.conditionsOf(real, TO_SERVER);
  const edition = digestOf(allowed.join("\n"));
  const cache = (family: 4 | 6) => `allowed${family}_${edition}`;
  const keyIn = (family: 4 | 6, { client, server, port }: Direction) =>
    `${client(family)} . ${server(family)} . meta l4proto . ${port}`;
  const deciding = (name: string, direction: Direction, conditions: readonly string[]): Chain[] => [
    {
      name: `${name}_allowed`,
      // Do not cache ICMP, which has its checksum in place of a port.
      rules: FAMILIES.map(
        (family) => `meta l4proto != { icmp, ${ICMPV6} } add @${cache(family)} { ${keyIn(family, direction)} }`,
      ),
    },
    {
      name,
      rules: [
        ...FAMILIES.map((family) => `${keyIn(family, direction)} @${cache(family)} return`),
        "ct state related return",
        ...conditions.map((condition) => `${condition} goto ${name}_allowed`),
        `meta mark set meta mark | ${REFUSED}`,
      ],
    },
  ];
  const decideAtExit = `jump ${mapped === real ? "to_server" : "to_mapped_server"}`;
  const chains = [
    ...tcp,
    { name: "denied", rules: denialRules(denialLogGroup) },
    ...deciding("to_server", TO_SERVER, allowed),
    ...deciding("to_client", TO_CLIENT, sets.conditionsOf(real, TO_CLIENT)),
    ...(mapped === real ? [] : deciding("to_mapped_server", TO_SERVER, sets.conditionsOf(mapped, TO_SERVER))),
    // If no rule allows the packet, the caller tries its other routes.
    { name: "rule_entry", rules: ["jump to_server", `${IS_ALLOWED} goto captured`, `meta mark set ${markText(0)}`] },
    {
      name: "rule_exit",
      rules: [
        decideAtExit,
        `${IS_ALLOWED} goto rule_exit_allowed`,
        // Clear the mark only for new flows. An open flow keeps its mark, which outdated-flows.ts uses to find its
        // entry.
        `${FORGET_REFUSAL} ${IS_FIRST} ct mark set ${markText(0)}`,
      ],
    },
    { name: "rule_masquerade", rules: [decideAtExit, `${IS_ALLOWED} goto exit_masqueraded`] },
    {
      name: "rule_exit_allowed",
      rules: [...addressIn("daddr", access.closed).map((match) => `${match} goto exit_denied`), "goto exit_allowed"],
    },
    ...ANSWER_CHAINS,
    ...limitChains(ruleset, (matches, toward) =>
      sets.conditionsOf(matches, toward === "server" ? TO_SERVER : TO_CLIENT),
    ),
  ];
  return {
    sets: [
      ...sets.all,
      ...FAMILIES.map((family) => {
        const key = `${FAMILY[family].type} . ${FAMILY[family].type} . inet_proto . inet_service`;
        return setOf(cache(family), `${key}; ${expiring("1m")}`, []);
      }),
      DENIAL_SET,
    ],
    chains,
  };
}

/**
 * Sends a server's segment into the tunnel if this host has forgotten its unproxied connection. The last segment of a
 * handshake with the proxy can match the same conditions, but it has a request socket.
 */
function resumingChain(toClient: readonly string[]): Chain {
  return {
    name: "resume_unproxied",
    rules: ["socket transparent 1 return", ...toClient.map((condition) => `${condition} goto to_tunnel`)],
  };
}

const hasRole = (role: number): string => `ct mark & ${markText(role)} != 0`;

/**
 * Checks the packets that the entry and exit lookups do not see: replies, and flows that a server started
 * (udp-answers.ts).
 */
const ANSWER_CHAINS: readonly Chain[] = [
  { name: "rule_reply", rules: ["jump to_client", `${IS_ALLOWED} return`, "jump denied", "drop"] },
  {
    // The server may have a rule of its own for this flow.
    name: "rule_answer",
    rules: ["jump to_server", `${IS_ALLOWED} return`, FORGET_REFUSAL, "goto rule_reply"],
  },
  flowChain("rule_from_tunnel", ENTRY_ROLE, EXIT_ROLE),
  flowChain("rule_to_tunnel", EXIT_ROLE, ENTRY_ROLE),
];

/** The roles are those of the flows that a server has started, for a packet in the original and in the reply direction. */
function flowChain(name: string, originalRole: number, replyRole: number): Chain {
  return {
    name,
    rules: [
      `ct direction original ${hasRole(originalRole)} goto rule_answer`,
      "ct direction original return",
      `${hasRole(replyRole)} goto rule_answer`,
      "goto rule_reply",
    ],
  };
}

/** For the forward hook: checks a packet against the rules if its flow joins networks. */
export const checkFlow = ({ access }: Ruleset, way: "from_tunnel" | "to_tunnel"): string[] =>
  access === undefined ? [] : [`ct mark @by_rules jump rule_${way}`];

function portsText(ranges: readonly PortRange[]): string {
  const texts = ranges.map(({ first, last }) => (first === last ? first : `${first}-${last}`));
  return texts.length === 1 ? texts.join() : `{ ${texts.join(", ")} }`;
}

/**
 * Creates a set for each list of several networks. A set is named after its contents, because nft is slow to change an
 * interval set.
 */
export class AddressSets {
  readonly #setByName = new Map<string, NftSet>();
  readonly #textsByList = new Map<readonly Cidr[], (string | undefined)[]>();

  get all(): NftSet[] {
    return [...this.#setByName.values()];
  }

  conditionsOf(matches: readonly Match[], direction: Direction): string[] {
    return matchConditions(matches, direction, (list, family) => this.#textOf(list, family));
  }

  /** `undefined` if the list has no network of the family. */
  #textOf(list: readonly Cidr[], family: 4 | 6): string | undefined {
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

/**
 * Returns the nft conditions for the matches: one per family and protocol.
 * @param textOf returns the expression for a list's networks of one family, or `undefined` if it has none
 */
export function matchConditions(
  matches: readonly Match[],
  { client, server, port }: Direction,
  textOf: (list: readonly Cidr[], family: 4 | 6) => string | undefined,
): string[] {
  return matches.flatMap(({ sources, destinations, ports }) =>
    FAMILIES.flatMap((family) => {
      const from = textOf(sources, family);
      const to = from && textOf(destinations, family);
      if (to === undefined) return [];
      const addresses = `${client(family)} ${from} ${server(family)} ${to}`;
      if (ports === undefined) return [addresses];
      return [...Map.groupBy(ports, ({ protocol }) => protocol)].map(([protocol, ranges]) => {
        const number = family === 6 && protocol === PROTOCOLS.icmp ? ICMPV6 : protocol;
        return `meta l4proto ${number} ${ranges.some(isWholeProtocol) ? "" : `${port} ${portsText(ranges)} `}${addresses}`;
      });
    }),
  );
}
