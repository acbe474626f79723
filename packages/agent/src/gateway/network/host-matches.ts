/** Finds the connections to this host's own addresses that rules allow. Pure. */

import type { PeerId } from "@arctic/core";
import type { Access, ResolvedRule, SelectedMatch } from "@arctic/core/access";
import { contains, matchesAt, PROTOCOLS, parsePorts } from "@arctic/core/access";
import { formatCidr } from "@arctic/core/cidr";
import type { PortRange } from "@arctic/core/match";

const PING = [parsePorts("icmp") as PortRange];

/** @param answersPing whether a rule that allows ping to a LAN includes this host's addresses there */
export function hostMatches(
  access: Access,
  all: readonly ResolvedRule[],
  self: PeerId,
  answersPing: boolean,
): SelectedMatch[] {
  // A twin's address may be a shared one, which must answer as soon as it has moved to this host.
  const own = access.gatewayAddresses.filter(
    ({ host, network }) => host.peer_id === self || (!network.isInternet && network.peer_ids.includes(self)),
  );
  const rules = own.flatMap((address) => {
    const { host, network, cidr } = address;
    const to = [{ selector: formatCidr(cidr), networks: [network], addresses: [cidr] }];
    const isPinged = ({ ports, to: sides }: ResolvedRule): boolean =>
      (ports?.some(({ protocol }) => protocol === PROTOCOLS.icmp) ?? true) &&
      sides.some(({ addresses }) => addresses.some((part) => contains(part, cidr)));
    return all.flatMap((rule) => {
      if (host.peer_id === self && rule.opens?.includes(address)) return { ...rule, to };
      return answersPing && !network.isInternet && isPinged(rule) ? { ...rule, to, ports: PING } : [];
    });
  });
  return matchesAt(rules, new Set(own.map(({ network }) => network)));
}
