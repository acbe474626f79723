/** Divides a network into classes of hosts that rules and services treat alike, so that one host can stand for each class. Pure. */

import { type Access, contains, type Selection, type Site, without } from "@arctic/core/access";
import { type Cidr, formatCidr } from "@arctic/core/cidr";
import { uncut } from "@arctic/core/internal";
import { hostIn } from "../overview/reach.ts";

export interface HostClass {
  /** One host of the class. */
  readonly address: string;
  /** The narrowest network or CIDR around the class, as a rule would name it. */
  readonly selector: string;
  /** The selector, or `the rest of hq` if other classes lie inside it. */
  readonly label: string;
}

/**
 * @param sides the sides of the rules that may concern the hosts
 * @param routes the addresses that services' routes name
 */
export function hostClassesOf(
  site: Site,
  access: Access,
  sides: readonly (readonly Selection[])[],
  routes: readonly Cidr[],
): HostClass[] {
  const isPart = (cidr: Cidr): boolean => cidr.prefix > site.addresses.prefix && contains(site.addresses, cidr);
  const partsIn = (side: readonly Selection[]): Cidr[] =>
    side
      .map(uncut)
      .filter(({ selector, isServer, networks }) => networks.includes(site) && (isServer || selector.includes("/")))
      .flatMap(({ addresses }) => addresses.filter(isPart));
  const holesIn = (side: readonly Selection[]): Cidr[] => side.flatMap(({ cut }) => cut?.holes.filter(isPart) ?? []);
  const lists = [...sides.map(partsIn), ...sides.map(holesIn), ...routes.filter(isPart).map((route) => [route])];
  const parts = lists.flat();
  const bySignature = new Map<string, HostClass>();
  const add = (selector: string, wholes: readonly Cidr[]): void => {
    const inner = parts.filter((part) => wholes.some((whole) => part.prefix > whole.prefix && contains(whole, part)));
    const [largest] = wholes.flatMap((whole) => without(whole, inner)).sort((a, b) => a.prefix - b.prefix);
    if (largest === undefined) return;
    const signature = lists.map((list) => list.some((part) => contains(part, largest))).join();
    const label = inner.length === 0 ? selector : `the rest of ${selector}`;
    const twin = bySignature.get(signature);
    if (twin === undefined) bySignature.set(signature, { address: hostIn(largest), selector, label });
    else if (twin.selector !== selector) bySignature.set(signature, { ...twin, label: `${twin.selector} and others` });
  };
  for (const part of parts) add(formatCidr(part), [part]);
  add(site.name, site.isInternet ? access.select(site.name).addresses : [site.addresses]);
  return [...bySignature.values()];
}
