/**
 * What the operator has configured, and which gateway has failed. This follows docs/tasks/access.md, and uses none of the
 * product's code.
 */
import {
  addressIn,
  cidrOf,
  type Family,
  familyOf,
  type Gateway,
  HOST,
  isDevice,
  type Lan,
  OWN_NUMBER,
  partOf,
  realCidrOf,
  type Site,
  siteOf,
} from "./layout.ts";
import { HOME, type Location } from "./locations.ts";

export interface State {
  readonly networks: readonly Network[];
  /** The devices, and the LANs behind them. */
  readonly devices: readonly Network[];
  /** The families in which site b offers the internet. */
  readonly internet: readonly Family[];
  /** The gateways of b's networks, in their order. */
  readonly order: readonly Gateway[];
  readonly rules: readonly Rule[];
  readonly services: readonly ServiceName[];
  /** Whether the services carry only what the rules allow between named networks. */
  readonly servicesFollowRules: boolean;
  readonly failure: Failure | undefined;
  /** Where the laptop is. */
  readonly location: Location;
  /** Whether the part of each LAN is a named server. Rules then use its name, and must allow the same. */
  readonly hasNames: boolean;
}

export interface Network extends Lan {
  readonly isMapped: boolean;
  readonly isMasqueraded: boolean;
}

export interface Rule {
  readonly name: string;
  readonly from: readonly string[];
  readonly to: readonly string[];
  /** Whole networks and devices, or the part of a network that only `to` selects. */
  readonly except?: readonly string[];
  /** In the format of the flag `--ports`. */
  readonly ports: string;
  readonly isProxied: boolean;
  /** Present if the rule names a gateway's address. */
  readonly opensGateways?: boolean;
}

/**
 * `unplugged`: all the gateway's cables are pulled. `crashed`: its programs also exit. `cut-off`: the switch drops its
 * frames, but its carrier stays up.
 */
export interface Failure {
  readonly gateway: Gateway;
  readonly kind: "unplugged" | "crashed" | "cut-off";
}

/** Both services lead to the same addresses at b, so together they make gateway a a hub. */
export const SERVICES = { direct: { entry: "a", exit: "b" }, "to-hub": { entry: "c", exit: "a" } } as const;
export type ServiceName = keyof typeof SERVICES;

/** The group of the networks at a and c. */
export const BRANCHES = "branches";
/** The group of the laptop and the phone. */
export const STAFF = "staff";
export const INTERNET = { 4: "internet", 6: "internet-v6" } as const;
export const EMPTY: State = {
  networks: [],
  devices: [],
  internet: [],
  order: ["b"],
  rules: [],
  services: [],
  servicesFollowRules: true,
  failure: undefined,
  location: HOME,
  hasNames: false,
};

/** A network, or a part of a network. */
export interface Selection {
  readonly network: Network;
  readonly isPart: boolean;
  /** Present if the selection is one of a gateway's own addresses: that address's number. */
  readonly own?: number;
  /** Present if the selection is a block of the hosts around the network's part: the block's first number and size. */
  readonly block?: readonly [first: number, size: number];
}

/** Clients that a rule lets connect to servers at another site. If one end is a device, both may be at one site. */
export interface Permission {
  readonly from: Selection;
  readonly to: Selection | "internet";
  readonly ports: string;
  readonly opensGateways: boolean;
}

/** The prefix by which other sites know a network. */
export const visiblePrefix = ({ isMapped, mapped, real }: Network): string => (isMapped ? mapped : real);
export const networkNamed = (state: State, name: string): Network | undefined =>
  [...state.networks, ...state.devices].find((network) => network.name === name);
export const gatewaysOf = (state: State, site: Site): readonly Gateway[] => (site === "b" ? state.order : [site]);

export const groupOf = ({ device, site }: Lan): string | undefined =>
  device === undefined ? (site === "b" ? undefined : BRANCHES) : device.name === "kiosk" ? undefined : STAFF;

/** Returns the gateway that carries a site's traffic, which is the first working gateway. */
export function activeGateway(state: State, site: Site): Gateway {
  return gatewaysOf(state, site).find((name) => name !== state.failure?.gateway) ?? gatewaysOf(state, site)[0] ?? site;
}

/** A gateway that has lost only its LAN still reaches the internet. */
export const internetGateway = (state: State): Gateway =>
  state.failure?.kind === "cut-off" ? (state.order[0] ?? "b") : activeGateway(state, "b");

/** Whether the host is the gateway of some network or device. */
export function isGateway(state: State, gateway: Gateway): boolean {
  const site = siteOf(gateway);
  const hasNetwork = state.networks.some((one) => one.site === site) || (site === "b" && state.internet.length > 0);
  const hasDevice = state.devices.some(({ device }) => device?.gateway === gateway);
  return hasDevice || (hasNetwork && gatewaysOf(state, site).includes(gateway));
}

/** Returns the LANs that one item of a rule's `from` or `to` selects. */
export function select({ networks, devices }: State, selector: string): Selection[] {
  return [...networks, ...devices].flatMap((network): Selection[] => {
    if (selector === partOf(visiblePrefix(network)) && !isDevice(network)) return [{ network, isPart: true }];
    const own = Object.values(OWN_NUMBER).find((number) => selector === hostIn(visiblePrefix(network), number));
    if (own !== undefined && network.device === undefined) return [{ network, isPart: true, own }];
    const isNamed = [network.name, network.device?.name ?? "all", groupOf(network)].includes(selector);
    return isNamed ? [{ network, isPart: false }] : [];
  });
}

/** Whether every item of the rule selects something. */
export const isResolved = (state: State, { from, to, except = [] }: Rule): boolean =>
  [...from, ...to, ...except].every(
    (selector) => select(state, selector).length > 0 || state.internet.some((family) => INTERNET[family] === selector),
  );

/** The hosts of a network without its part. No machine has a number beyond these. */
const BLOCKS = [
  [0, 8],
  [16, 16],
  [32, 32],
  [64, 64],
] as const;

/** Returns what one side of a rule selects without the rule's exceptions. */
export function sideOf(state: State, rule: Rule, side: "from" | "to"): Selection[] {
  const holes = (rule.except ?? []).flatMap((selector) => select(state, selector));
  return rule[side]
    .flatMap((selector) => select(state, selector))
    .flatMap((selection) => {
      const own = holes.filter(({ network }) => network === selection.network);
      if (own.length === 0) return selection;
      if (own.some(({ isPart }) => !isPart)) return [];
      if (selection.own !== undefined) return selection;
      return selection.isPart ? [] : BLOCKS.map((block) => ({ ...selection, isPart: true, block }));
    });
}

export function permissionsOf(state: State): Permission[] {
  return state.rules.flatMap((rule) =>
    sideOf(state, rule, "from").flatMap((from) => {
      const { site, real, device } = from.network;
      const isApart = (other: Lan) => other.site !== site || other.device?.name !== device?.name;
      const servers = sideOf(state, rule, "to").filter(
        ({ network }) => isApart(network) && familyOf(network.real) === familyOf(real),
      );
      const isOffered = site !== "b" || device !== undefined;
      const internet = isOffered && rule.to.includes(INTERNET[familyOf(real)]) ? (["internet"] as const) : [];
      return [...servers, ...internet].map((to) => ({
        from,
        to,
        ports: rule.ports,
        opensGateways: rule.opensGateways === true,
      }));
    }),
  );
}

/** Returns the clients that no longer use their site's own route to the internet. */
export const internetClients = (state: State): Selection[] =>
  permissionsOf(state).flatMap(({ from, to }) => (to === "internet" ? [from] : []));

/** Whether a rule sends IPv4 clients on this LAN's interface to the internet. No IPv6 from there may then use the uplink. */
export const losesIpv6Uplink = (state: State, { site, link }: Lan): boolean =>
  internetClients(state).some(
    ({ network }) => network.site === site && network.link === link && familyOf(network.real) === 4,
  );

/** The addresses of a selection, as a site sees them. */
export function cidrAt(site: Site, { network, isPart, own, block }: Selection): string {
  if (isDevice(network)) return realCidrOf(network);
  const prefix = network.site === site ? network.real : visiblePrefix(network);
  if (block !== undefined)
    return `${addressIn(prefix, block[0])}/${(familyOf(prefix) === 4 ? 32 : 128) - Math.log2(block[1])}`;
  return own === undefined ? (isPart ? partOf : cidrOf)(prefix) : hostIn(prefix, own);
}

export const hostIn = (prefix: string, number: number): string =>
  `${addressIn(prefix, number)}/${familyOf(prefix) === 4 ? 32 : 128}`;

/** The addresses of a selection, as other sites see them. */
export const visibleCidr = (selection: Selection): string =>
  cidrAt(selection.network.site === "a" ? "b" : "a", selection);

/** Whether a selection contains an address of its own site. */
export function hasAddress({ network: { real }, isPart, own, block = [8, 8] }: Selection, address: string): boolean {
  if (own !== undefined) return address === addressIn(real, own);
  const number = Number.parseInt(address.slice(real.length), familyOf(real) === 6 ? 16 : 10);
  return address.startsWith(real) && (!isPart || (number >= block[0] && number < block[0] + block[1]));
}

/** The IPv4 LANs that a gateway's site has as networks. */
export const namedLansAt = (state: State, site: string): Network[] =>
  state.networks.filter((one) => one.site === site && familyOf(one.real) === 4);

interface ServiceLimits {
  /** The clients for which the service needs a rule. */
  readonly governed: readonly Network[];
  /** Whether clients outside all networks are refused. They are if a leg begins at a site with a named LAN. */
  readonly refusesUnnamed: boolean;
  readonly allowed: readonly Permission[];
}

/** The limits of a service, and of the service into which a hub passes its traffic. */
export function limitsOfService(state: State, name: ServiceName): ServiceLimits {
  const { entry, exit } = SERVICES[name];
  const lan = networkNamed(state, "b");
  const legs = state.services.map((one) => SERVICES[one]).filter((leg) => leg.entry === entry || leg.entry === exit);
  // The services name b's real addresses, which identify a mapped network only at its own gateway.
  const named = legs.filter((leg) => lan !== undefined && (!lan.isMapped || gatewaysOf(state, "b").includes(leg.exit)));
  const isNamed = named.length > 0;
  const lans = namedLansAt(state, entry);
  const isServed = ({ to }: Permission) => to !== "internet" && hasAddress(to, addressIn(lan?.real ?? "", HOST.served));
  return {
    governed: [
      ...(isNamed && state.servicesFollowRules ? lans : []),
      ...state.devices.filter(({ device }) => device?.gateway === entry),
    ],
    refusesUnnamed: state.servicesFollowRules && named.some((leg) => namedLansAt(state, leg.entry).length > 0),
    allowed: isNamed ? permissionsOf(state).filter((one) => one.from.network.site === entry && isServed(one)) : [],
  };
}
