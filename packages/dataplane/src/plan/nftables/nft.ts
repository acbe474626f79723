import { markText, peerTag } from "../desired/mark.ts";
import { classId, NFT_TABLE } from "../desired/names.ts";
import type { Ruleset } from "../desired/ruleset.ts";
import { accessParts } from "./access-chains.ts";
import { clientSets } from "./client-sets.ts";
import { ENDPOINT_SETS } from "./endpoint-chains.ts";
import { EXCESS_SETS } from "./excess-chains.ts";
import { knownFlowParts } from "./known-flows.ts";
import { chains } from "./nft-chains.ts";
import {
  type Chain,
  exitMapsWithPrefix,
  FAMILIES,
  FAMILY,
  hookText,
  intervalSet,
  matchMap,
  type NftElement,
  type NftSet,
  setOf as set,
  setText,
} from "./nft-objects.ts";
import { tunnelSets } from "./tunnel-chains.ts";
import { ANSWER_MAPS } from "./udp-answers.ts";

/** For maps whose elements the kernel adds and removes while it processes packets. */
const REFUSED_EXPIRY = "size 4096; flags dynamic,timeout; timeout 100ms";

/** The set whose elements are counters. nft processes it twice as fast as a thousand named counters. */
export const COUNTED = "counted";

/** The names of the table's objects, as read back from the kernel. */
export interface ObservedTable {
  readonly chains: readonly string[];
  readonly sets: readonly string[];
  readonly maps: readonly string[];
  readonly counters: readonly string[];
}

/** Packets and bytes of the services, by {@link countKey}. */
export type Counts = ReadonlyMap<string, CounterValue>;

export interface CounterValue {
  readonly packets: number;
  readonly bytes: number;
}

/** `original`: from the service's client. `reply`: to the client. */
export type CountedDirection = "original" | "reply";

export const countKey = (direction: CountedDirection, mark: number): string => `${direction} ${mark}`;

/**
 * Builds one transaction for `nft -f -` that replaces the table's contents by these parts.
 */
export function nftTransaction(parts: TableParts, observed: ObservedTable): string {
  return [
    `add table inet ${NFT_TABLE}`,
    `flush table inet ${NFT_TABLE}`,
    ...observed.maps.map((name) => `delete map inet ${NFT_TABLE} ${name}`),
    ...observed.sets.map((name) => `delete set inet ${NFT_TABLE} ${name}`),
    ...observed.chains.map((name) => `delete chain inet ${NFT_TABLE} ${name}`),
    ...observed.counters.map((name) => `delete counter inet ${NFT_TABLE} ${name}`),
    nftTable(parts),
    "",
  ].join("\n");
}

/** Deletes the table. Also succeeds if there is none. */
export const NFT_REMOVAL = `add table inet ${NFT_TABLE}\ndelete table inet ${NFT_TABLE}\n`;

/** The contents of the table. Its text and differences are built from them. */
export interface TableParts {
  readonly sets: readonly NftSet[];
  readonly chains: readonly Chain[];
}

/** Puts parts into one table. Several parts may declare the same set. */
export function joinedParts(parts: readonly TableParts[]): TableParts {
  const setByName = new Map(parts.flatMap(({ sets }) => sets).map((one) => [one.name, one]));
  return { sets: [...setByName.values()], chains: parts.flatMap((part) => part.chains) };
}

/** Builds the inner table's contents. The counters start at `counts`, or at zero. */
export function tableParts(ruleset: Ruleset, counts?: Counts): TableParts {
  const access = accessParts(ruleset);
  const deciding = { sets: [...sets(ruleset), ...access.sets], chains: [...access.chains, ...chains(ruleset)] };
  const counted = set(COUNTED, "ct_dir . mark; counter", countedElements(ruleset, counts));
  return joinedParts([{ sets: [counted], chains: [] }, deciding, knownFlowParts(deciding)]);
}

/** The table as text. */
export function nftTable(parts: TableParts): string {
  return [
    `table inet ${NFT_TABLE} {`,
    ...parts.sets.map((set) => `  ${setText(set)}`),
    ...parts.chains.flatMap(({ name, hook, rules }) => [
      `  chain ${name} {`,
      ...(hook === undefined ? [] : [`    ${hookText(hook)};`]),
      ...rules.map((rule) => `    ${rule}`),
      "  }",
    ]),
    "}",
  ].join("\n");
}

function countedElements({ countedMarks }: Ruleset, counts: Counts | undefined): string[] {
  return countedMarks.flatMap((mark) =>
    (["original", "reply"] as const).map((direction) => {
      const key = `${direction} . ${markText(mark)}`;
      const value = counts?.get(countKey(direction, mark));
      return value === undefined ? key : `${key} counter packets ${value.packets} bytes ${value.bytes}`;
    }),
  );
}

function sets(ruleset: Ruleset): NftSet[] {
  const map = (name: string, type: string, elements: readonly NftElement[]): NftSet => ({
    kind: "map",
    name,
    type: `type ${type}`,
    elements,
  });
  return [
    set(
      "tunnel_flows",
      "classid . mark",
      ruleset.tunnelFlows.map((flow) => `${peerTag(flow.peerIndex)} . ${markText(flow.mark)}`),
    ),
    set("without_tunnel", "mark", ruleset.marksWithoutTunnel.map(markText)),
    set("exit_flows", "mark", ruleset.exitFlows.map(markText)),
    set("masqueraded", "mark", ruleset.masqueraded.map(markText)),
    set("by_rules", "mark", ruleset.ruleMarks.map(markText)),
    set("mapping", "mark", ruleset.mappingMarks.map(markText)),
    map(
      "limited",
      "mark : classid",
      ruleset.limited.map(({ mark, serviceIndex }) => ({ key: markText(mark), value: classId(serviceIndex) })),
    ),
    ...FAMILIES.flatMap((family) => [
      set(
        `cluster${family}`,
        `${FAMILY[family].type} . inet_service`,
        ruleset.clusterEndpoints
          .filter((endpoint) => endpoint.family === family)
          .map((at) => `${at.address} . ${at.port}`),
      ),
      intervalSet("forbidden", family, ruleset.forbidden),
      intervalSet("site", family, ruleset.siteNetworks),
      intervalSet("host", family, ruleset.hostAddresses),
      map(`refused${family}`, `${FAMILY[family].type} : mark; ${REFUSED_EXPIRY}`, []),
    ]),
    ...clientSets(ruleset),
    ...tunnelSets(ruleset),
    ...ANSWER_MAPS,
    ...EXCESS_SETS,
    ...ENDPOINT_SETS,
    ...ruleset.entryMaps.map((entry) => matchMap("entry", entry)),
    ...exitMapsWithPrefix(ruleset.exitMaps).map(({ map: exit, prefix }) => matchMap(prefix, exit)),
  ];
}
