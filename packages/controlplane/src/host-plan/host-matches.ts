/** Finds the connections to this host's own addresses that rules allow. Pure. */

import type { PeerId } from "@arctic/core";
import type { Access, ResolvedRule, SelectedMatch, Site } from "@arctic/core/access";
import { matchesAt, PROTOCOLS, parsePorts } from "@arctic/core/access";
import { formatCidr } from "@arctic/core/cidr";
import { partsOf } from "@arctic/core/internal";
import type { PortRange } from "@arctic/core/match";

type Selection = SelectedMatch["to"];

const PING = [parsePorts("icmp") as PortRange];

/** @param answersPing whether a rule that allows ping to a LAN includes this host's addresses there */
export function hostMatches(
  access: Access,
  rules: readonly ResolvedRule[],
  self: PeerId,
  answersPing: boolean,
): SelectedMatch[] {
  const addresses = access.gatewayAddresses.filter(({ host }) => host.peer_id === self);
  const named = addresses.flatMap((address) => {
    const { network, cidr } = address;
    const to = [{ selector: formatCidr(cidr), networks: [network], addresses: [cidr] }];
    return rules.filter(({ opens }) => opens?.includes(address)).map((rule) => ({ ...rule, to }));
  });
  const lans = access.networks.filter(
    ({ peer_ids, isInternet, device }) => peer_ids.includes(self) && !isInternet && device === undefined,
  );
  const pings = answersPing ? pingsInto(new Set(lans), rules) : [];
  return matchesAt([...named, ...pings], new Set([...addresses.map(({ network }) => network), ...lans]));
}

/**
 * Narrows the rules that allow ping to the given LANs. The data plane opens the addresses that the host has there. The
 * gateways' reports cannot tell them, because a shared address is in no report while it moves.
 */
function pingsInto(lans: ReadonlySet<Site>, rules: readonly ResolvedRule[]): ResolvedRule[] {
  const pinging = rules.filter(({ ports }) => ports?.some(({ protocol }) => protocol === PROTOCOLS.icmp) ?? true);
  const narrowedBySelection = new Map<Selection, Selection>();
  const narrowed = (selection: Selection): Selection => {
    const found = narrowedBySelection.get(selection) ?? withinLans(selection, lans);
    narrowedBySelection.set(selection, found);
    return found;
  };
  return pinging.map((rule) => ({ ...rule, to: rule.to.map(narrowed), ports: PING }));
}

function withinLans(selection: Selection, lans: ReadonlySet<Site>): Selection {
  const parts = partsOf(selection).filter(({ network }) => lans.has(network));
  const addresses = parts.map(({ cidr }) => cidr);
  const networks = [...new Set(parts.map(({ network }) => network))];
  return { selector: addresses.map(formatCidr).join(), networks, addresses };
}
