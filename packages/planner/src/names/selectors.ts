/** Lets a rule name a server or a device as DNS does. Pure. */

import { isEnrolledName, withoutClusterDomain } from "@arctic/core/internal";

interface Named {
  readonly name: string;
  readonly groups?: readonly string[];
}

type Lists = Partial<Record<"networks" | "devices" | "servers", readonly Named[] | undefined>>;

/**
 * Returns a function that removes the cluster domain from the full name of a server or a device. Any other full name
 * stays as it is, and is refused as unknown. Without its domain, a gateway's name could select a whole network.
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
    const short = withoutClusterDomain(selector, clusterDomain);
    return (ofHosts.has(short) || isEnrolledName(short)) && !ofMany.has(short) ? short : selector;
  };
}
