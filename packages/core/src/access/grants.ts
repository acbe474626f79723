/** Flattens rules into grants, the form in which two states can be compared. */

import { groupBy } from "../base/collections.ts";
import { NOT_PUBLIC } from "../base/not-public.ts";
import { type Cidr, formatCidr, parseCidr } from "../encoding/cidr.ts";
import type { Access, ResolvedRule } from "./access.ts";
import { commonPorts, contains, type Match, overlaps } from "./match.ts";
import { atItsSite } from "./matches-at-gateway.ts";
import { gatewaySelector } from "./names.ts";
import { type GatewayAddress, partsOf, type Selection, type Site } from "./sites.ts";

/** A network, or a part of it, on one side of a rule. */
export interface End {
  /** The name that people see. */
  readonly name: string;
  /** Only ends with the same place can have addresses in common. */
  readonly place: string;
  readonly network: Site;
  readonly cidr: Cidr;
  /** Equal for two ends that are the same in everything that decides about their traffic. */
  readonly key: string;
}

/** Traffic that one rule allows. Each side has its ends by their place. */
export interface Grant {
  /** Equal for the two versions of a rule. */
  readonly id: string;
  readonly from: ReadonlyMap<string, readonly End[]>;
  readonly to: ReadonlyMap<string, readonly End[]>;
  readonly ports: Match["ports"];
  /** True if the grant follows from another one, and gets no line of its own. */
  readonly isImplied?: boolean;
}

/** Returns the most ports of a gateway's address that a rule can reach. `isOpened` says whether the rule opens the gateway. */
export type HostPorts = (address: GatewayAddress, isOpened: boolean) => Match["ports"];

/** What either of two compared states singles out, so that both states need an end for it. */
export interface Landmarks {
  /** The CIDRs of the gateways' addresses that a rule opens. */
  readonly gateways: ReadonlySet<string>;
  /** The public networks that only one state has. The internet lacks them in that state. */
  readonly publicNetworks: readonly Cidr[];
}

export function landmarksOf(one: Access, other: Access): Landmarks {
  const opened = [...one.rules, ...other.rules].flatMap(({ opens = [] }) => opens);
  const publicIn = ({ networks }: Access) => networks.filter(isPublic).map(({ addresses }) => formatCidr(addresses));
  const onlyIn = (own: readonly string[], others: readonly string[]) => own.filter((text) => !others.includes(text));
  const changed = [...onlyIn(publicIn(one), publicIn(other)), ...onlyIn(publicIn(other), publicIn(one))];
  return {
    gateways: new Set(opened.map(({ cidr }) => formatCidr(cidr))),
    publicNetworks: changed.flatMap((text) => parseCidr(text) ?? []),
  };
}

const PRIVATE = /* @__PURE__ */ NOT_PUBLIC.flatMap((text) => parseCidr(text) ?? []);

function isPublic({ isInternet, device, addresses }: Site): boolean {
  return !isInternet && device === undefined && !PRIVATE.some((range) => overlaps(range, addresses));
}

function endAt(network: Site, cidr: Cidr, name: string = network.name, place: string = name): End {
  return {
    name,
    place,
    network,
    cidr,
    key: `${place} ${formatCidr(cidr)} ${network.device ?? ""} ${network.peer_ids}`,
  };
}

const sideOf = (ends: readonly End[]): Grant["from"] => groupBy(ends, ({ place }) => place);

/** A gateway counts as a place of its own, because a rule for its LAN does not reach it. */
const gatewayEnd = ({ host, network, cidr }: GatewayAddress): End => endAt(network, cidr, gatewaySelector(host.name));

/** Returns the traffic that Arctic carries. */
export function grantsOf(access: Access, landmarks: Landmarks, hostPorts: HostPorts): Grant[] {
  const endsBySelection = new Map<Selection, End[]>();
  const endsOf = (selection: Selection): End[] => {
    const ends = endsBySelection.get(selection) ?? endsOfSelection(selection, landmarks);
    endsBySelection.set(selection, ends);
    return ends;
  };
  const inLans = access.gatewayAddresses.filter(({ network }) => !network.isInternet);
  const gatewayByCidr = new Map(inLans.map((address) => [formatCidr(address.cidr), address]));
  const singledOut = inLans.filter(({ cidr }) => landmarks.gateways.has(formatCidr(cidr)));
  return access.rules.flatMap(({ name, from: clients, to: servers, ports, opens: asked = [] }): Grant[] => {
    const opens = asked.filter((address) => hostPorts(address, true) === undefined);
    const from = sideOf(clients.flatMap(endsOf));
    const ends = servers.flatMap(endsOf);
    const gatewayAt = ({ cidr }: End) =>
      opens.find((one) => contains(one.cidr, cidr)) ??
      (inLans.length > 0 ? gatewayByCidr.get(formatCidr(cidr)) : undefined);
    const named = ends.flatMap((end) => gatewayAt(end) ?? []);
    const around = singledOut.filter(({ cidr, network }) =>
      ends.some((end) => end.network === network && contains(end.cidr, cidr)),
    );
    const closed = [...new Set([...named, ...around])].filter((address) => !opens.includes(address));
    const open = ends.flatMap((end) => {
      const address = gatewayAt(end);
      return address === undefined ? end : opens.includes(address) ? gatewayEnd(address) : [];
    });
    return [
      { id: name, from, to: sideOf(open), ports },
      ...closed.map((address) => ({
        id: `${name} ${formatCidr(address.cidr)}`,
        from,
        to: sideOf([gatewayEnd(address)]),
        ports: commonPorts(ports, hostPorts(address, false)),
        isImplied: !named.includes(address),
      })),
    ];
  });
}

function endsOfSelection(selection: Selection, { publicNetworks }: Landmarks): End[] {
  const ends = partsOf(selection).map(({ network, cidr }) => endAt(network, cidr));
  const [internet] = selection.networks;
  if (!internet?.isInternet) return ends;
  const included = publicNetworks.filter((cidr) => selection.addresses.some((part) => contains(part, cidr)));
  return [...ends, ...included.map((cidr) => endAt(internet, cidr, internet.name, formatCidr(cidr)))];
}

/**
 * Returns the traffic that a gateway keeps off its site's own uplink: all that a rule's clients send to the rule's part of
 * the internet, and all traffic to a network with public addresses. A rule to the whole IPv4 internet also takes the
 * IPv6 internet from its clients' networks.
 */
export function capturesOf({ rules, networks }: Access): Grant[] {
  const uplinkTo = (network: Site, cidr: Cidr): End => endAt(network, cidr, "its own uplink");
  const lansIn = (parts: readonly { network: Site; cidr: Cidr }[]) =>
    sideOf(
      parts
        .filter(({ network }) => network.device === undefined && !network.isInternet)
        .map(({ network, cidr }) => endAt(network, atItsSite(cidr, network))),
    );
  const ofRule = ({ name, from, to }: ResolvedRule): Grant[] => {
    const internets = to.flatMap(({ selector, networks: [network] }) =>
      network?.isInternet ? uplinkTo(network, parseCidr(selector) ?? network.addresses) : [],
    );
    if (internets.length === 0) return [];
    const clients = from.flatMap(partsOf);
    const grant: Grant = { id: name, from: lansIn(clients), to: sideOf(internets), ports: undefined };
    const whole = internets.find(({ cidr }) => cidr.family === 4 && cidr.prefix === 0);
    if (whole === undefined) return [grant];
    const lans = [...new Set(clients.map(({ network }) => network))];
    const ofIpv6: Grant = {
      id: `${name} ::/0`,
      from: lansIn(lans.map((network) => ({ network, cidr: network.addresses }))),
      // A place of its own keeps this end apart from the network `::/0`, which IPv4 clients cannot reach.
      to: sideOf([endAt(whole.network, { family: 6, network: 0n, prefix: 0 }, whole.name, "the IPv6 uplink")]),
      ports: undefined,
    };
    return [grant, ofIpv6];
  };
  const ofNetworks: Grant = {
    id: "",
    from: lansIn(networks.map((network) => ({ network, cidr: network.addresses }))),
    to: sideOf(networks.filter(isPublic).map((network) => uplinkTo(network, network.addresses))),
    ports: undefined,
  };
  return [...rules.flatMap(ofRule), ofNetworks];
}
