import { formatCidr, networkOf } from "../../base/addresses/cidr.ts";
import { alternativesIn, type RankedRoute, type RoutedService, sharedSlots } from "../contract/match.ts";
import { sharedMark } from "./mark.ts";
import type { MatchElement, MatchMap, SharedMark } from "./ruleset.ts";

/** The values of a leg's map elements. */
export interface LegMarks {
  readonly mark: number;
  /** At an exit: the peer that sends its packets. */
  readonly peerIndex?: number;
  /** Networks of the service's interface at the entry. Their packets may go to any destination. */
  readonly interfaceNetworks?: readonly string[];
}

export interface MatchMaps {
  readonly maps: readonly MatchMap[];
  /** The marks of elements whose clients several services share. */
  readonly sharedMarks: readonly SharedMark[];
}

/**
 * Builds one map per combination of family, class and prefix lengths, in the order in which the kernel tries them. The
 * elements of a map are equal or disjoint. Among alternative routes the highest-ranked route is used, unless they share
 * their clients.
 *
 * An exit cannot see whether a packet came from the service's interface or matched a route. The interface's networks
 * therefore come after the routes with both source and destination, which are more specific.
 */
export function matchMaps<S extends RoutedService>(
  table: readonly RankedRoute<S>[],
  marksByLeg: ReadonlyMap<S, LegMarks>,
): MatchMaps {
  const ranked = table.filter(({ service }) => marksByLeg.has(service));
  const marksOf = ({ service }: { readonly service: S }): LegMarks => marksByLeg.get(service) ?? { mark: 0 };
  // An exit does not choose among alternatives, because the entry already has. The exit's keys include the peer.
  const isExit = [...marksByLeg.values()].some(({ peerIndex }) => peerIndex !== undefined);
  const alternatives = isExit ? ranked.map((route) => [route] as const) : alternativesIn(ranked);
  const shared = new Map<string, SharedMark>();
  const routes = alternatives.map((all): Candidate => {
    const slots = sharedSlots(all).map((one) => marksOf(one).mark);
    const { mark, peerIndex } = marksOf(all[0]);
    return { ...all[0], peerIndex, mark: new Set(slots).size < 2 ? (slots[0] ?? mark) : markFor(slots, shared) };
  });
  const interfaceNetworks = [...marksByLeg.values()].flatMap(({ mark, peerIndex, interfaceNetworks: texts = [] }) =>
    texts
      .flatMap((text) => networkOf(text) ?? [])
      .map((source): Candidate => ({ mark, peerIndex, family: source.family, class: "source", ports: "all", source })),
  );
  const builders = new Map<string, Builder>();
  for (const route of routes) if (route.class === "source_and_destination") add(builders, "route", route);
  for (const candidate of interfaceNetworks) add(builders, "interface", candidate);
  for (const route of routes) if (route.class !== "source_and_destination") add(builders, "route", route);
  const maps = [...builders.values()].map(({ head, elementsByKey }) => ({
    ...head,
    elements: [...elementsByKey.values()],
  }));
  return { maps, sharedMarks: [...shared.values()] };
}

/** Routes that are shared in the same way have the same mark. */
function markFor(slots: readonly number[], shared: Map<string, SharedMark>): number {
  const key = slots.join(" ");
  const found = shared.get(key) ?? { mark: sharedMark(shared.size + 1), slots };
  shared.set(key, found);
  return found.mark;
}

interface Builder {
  readonly head: Omit<MatchMap, "elements">;
  readonly elementsByKey: Map<string, MatchElement>;
}

type Candidate = Pick<RankedRoute<RoutedService>, "family" | "class" | "ports" | "source" | "destination"> & {
  readonly mark: number;
  readonly peerIndex: number | undefined;
};

/** Adds the candidate to the map for its prefix lengths, unless that map already has an element with the same key. */
function add(builders: Map<string, Builder>, group: "route" | "interface", candidate: Candidate): void {
  const { family, ports, source, destination, mark, peerIndex } = candidate;
  const lengths = { sourceLength: source?.prefix, destinationLength: destination?.prefix };
  const name = [group, family, lengths.destinationLength, lengths.sourceLength, ports].join(" ");
  const builder = builders.get(name) ?? {
    head: { family, class: candidate.class, ports, ...lengths },
    elementsByKey: new Map<string, MatchElement>(),
  };
  builders.set(name, builder);
  const key = [peerIndex, source?.network, destination?.network].join(" ");
  if (builder.elementsByKey.has(key)) return;
  builder.elementsByKey.set(key, {
    peerIndex,
    source: source && formatCidr(source),
    destination: destination && formatCidr(destination),
    mark,
  });
}
