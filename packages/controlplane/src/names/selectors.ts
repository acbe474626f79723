/** Lets a rule name a server, a device or a gateway as DNS does. Pure. */

import { gatewaySelector, serverWithAlias } from "@arctic/core/access";
import { isDnsName, isEnrolledName, nameLike, withoutClusterDomain } from "@arctic/core/internal";

interface Named {
  readonly name: string;
  readonly groups?: readonly string[];
  readonly aliases?: readonly string[] | undefined;
}

type Lists = Partial<Record<"networks" | "devices" | "servers", readonly Named[] | undefined>>;

/**
 * Returns a function that removes the cluster domain from the full name of a server or a device. Any other full name
 * becomes a gateway's selector. Without its domain, that name could select a whole network.
 */
export function selectorShortener(
  { networks = [], devices = [], servers = [] }: Lists,
  clusterDomain: string,
): (selector: string) => string {
  const groups = [...networks, ...devices].flatMap((member) => member.groups ?? []);
  const ofMany = new Set([...networks.map(({ name }) => name), ...groups]);
  const ofHosts = new Set([...devices, ...servers].map(({ name }) => name));
  return (selector) => {
    // A network, a group or a device may have the domain in its own name.
    if (ofMany.has(selector) || ofHosts.has(selector)) return selector;
    const aliased = selector.includes(".") ? serverWithAlias(servers, selector) : undefined;
    if (aliased !== undefined) return aliased.name;
    const short = withoutClusterDomain(selector, clusterDomain);
    const meant = ofHosts.has(short) || isEnrolledName(short) ? short : gatewaySelector(short);
    const isTaken = ofMany.has(meant) || (meant !== short && ofHosts.has(meant));
    return short === selector || isTaken ? selector : meant;
  };
}

/** Respells a peer's name if DNS cannot have it: `Zürich Nord` becomes `zurich-nord`. */
export function dnsNameOf(peerName: string): string {
  const name = peerName.toLowerCase();
  return isDnsName(name) ? name : (nameLike(name) ?? name);
}
