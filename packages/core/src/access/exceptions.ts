/** Subtracts a rule's exceptions from its selections, so that code which reads a selection need not know of exceptions. */

import { groupBy } from "../base/collections.ts";
import type { Cidr } from "../encoding/cidr.ts";
import { overlaps, without } from "./match.ts";
import { type Part, partsOf, type Selection, type Site } from "./sites.ts";

/** Returns the addresses that a rule leaves out of a network. */
export type Holes = (network: Site) => readonly Cidr[];

/**
 * @param named the selections of the exceptions that are names
 * @param cidrs the other exceptions. A CIDR leaves its addresses out of every network, even if it spans several.
 */
export function holesOf(named: readonly Selection[], cidrs: readonly Cidr[]): Holes {
  const partsByNetwork = groupBy(named.flatMap(exactPartsOf), ({ network }) => network);
  return (network) => [...cidrs, ...(partsByNetwork.get(network) ?? []).map(({ cidr }) => cidr)];
}

/**
 * Returns what remains of a selection, or the same object if no hole touches it.
 * @param selector identifies the remainder
 */
export function remainderOf(whole: Selection, holesIn: Holes, selector: string): Selection {
  const exact = exactPartsOf(whole);
  const holes = exact.flatMap(({ network, cidr }) => holesIn(network).filter((hole) => overlaps(hole, cidr)));
  if (holes.length === 0) return whole;
  // The internet's part is all addresses, but a private hole must not split it.
  const touching = new Set(holes);
  const remainder = (parts: readonly Part[], holesOfPart = holesIn): Part[] =>
    parts.flatMap(({ network, cidr }) => without(cidr, holesOfPart(network)).map((rest) => ({ network, cidr: rest })));
  const kept = remainder(exact);
  if (kept.length === 0) return { selector, networks: [], addresses: [], cut: { whole, holes, parts: [] } };
  return {
    ...whole,
    selector,
    networks: [...new Set(kept.map(({ network }) => network))],
    addresses: kept.map(({ cidr }) => cidr),
    cut: {
      whole,
      holes,
      parts: remainder(partsOf(whole), (network) => holesIn(network).filter((one) => touching.has(one))),
    },
  };
}

/** Like `partsOf`, but the parts of the internet lack the private addresses and the other networks. */
function exactPartsOf(selection: Selection): readonly Part[] {
  const [network] = selection.networks;
  return network?.isInternet ? selection.addresses.map((cidr) => ({ network, cidr })) : partsOf(selection);
}

/** A network, a device or a named server. */
interface Member {
  readonly name: string;
  readonly groups?: readonly string[];
  readonly addresses?: readonly string[];
}

/** True if an edit takes an item out of one of these exceptions: it leaves a group, or it is a server and loses an address. */
export function escapesException(before: Member, after: Member, exceptions: ReadonlySet<string>): boolean {
  const lost = (field: "groups" | "addresses") => (before[field] ?? []).filter((one) => !after[field]?.includes(one));
  return (
    lost("groups").some((group) => exceptions.has(group)) ||
    (exceptions.has(after.name) && lost("addresses").length > 0)
  );
}
