/**
 * Resolves networks and rules into the connections that they allow. Rules only allow, so their order does not matter.
 */

import { NOT_PUBLIC } from "../base/not-public.ts";
import {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  parseAddress,
  parseCidr,
} from "../encoding/cidr.ts";
import type { FactsOf } from "../faults/fault.ts";
import { SELECTOR_FAULTS } from "../faults/policy.ts";
import { type AnyDevice, networksOfDevice } from "./devices.ts";
import type { NamedServer } from "./dns.ts";
import { holesOf, remainderOf } from "./exceptions.ts";
import { hostSelectedBy } from "./gateway-selectors.ts";
import {
  contains,
  formatPorts,
  isMatch,
  joinPorts,
  type Match,
  overlaps,
  parsePorts,
  type Traffic,
  without,
} from "./match.ts";
import type { GatewayHost } from "./names.ts";
import { gatewayNamedBy } from "./names.ts";
import type { Network } from "./networks.ts";
import { type Rule, serverMarkedBy } from "./rules.ts";
import { personNamedBy } from "./sign-in/records.ts";
import { hostOf, SiteIndex } from "./site-index.ts";
import type { ConflictFacts, GatewayAddress, Selection, Site } from "./sites.ts";
import { conflictOf, conflictText, gatewayAddressesIn, hostsIn, siteOf } from "./sites.ts";
import { ALL } from "./values.ts";

/** A rule whose names are resolved. */
export interface ResolvedRule {
  readonly name: string;
  readonly from: readonly Selection[];
  readonly to: readonly Selection[];
  readonly ports: Match["ports"];
  /** The gateways' own addresses that the rule reaches, if there are any. Its other destinations exclude gateways. */
  readonly opens?: readonly GatewayAddress[];
  /** False if the rule's TCP bypasses the proxy and travels through the tunnel. */
  readonly proxy?: false;
  /** Present if the rule expires. `Access` has no clock, so its caller leaves out the rules that have expired. */
  readonly expires_at?: string;
}

/** Clients in one network, or in a part of it, may connect to servers in another. */
export interface AllowedConnection {
  readonly from: string;
  readonly to: string;
  /** If absent, every protocol is allowed. */
  readonly ports?: readonly string[] | undefined;
  readonly rules: readonly string[];
}

/** Whether rules allow a connection. */
export interface Verdict {
  /** The networks of the client and the server. Undefined if the address is in no network. */
  readonly from: Site | undefined;
  readonly to: Site | undefined;
  /** The names of the rules that allow the connection. */
  readonly rules: readonly string[];
}

/** Why one of a rule's selectors has no effect. These are facts of the fault `rule_matches_nothing`. */
type FlawFacts = Extract<FactsOf<"rule_matches_nothing">, { selector: string }>;

/** Why a named server, or one of its addresses, has no effect. These are the facts of the fault `server_unusable`. */
type ServerFlaw = FactsOf<"server_unusable">;

/** Networks and rules, resolved. Pure. */
export class Access {
  /** The networks in force. They do not overlap, except that the internet surrounds the others. */
  readonly networks: readonly Site[];
  readonly #conflictByNetwork = new Map<string, ConflictFacts>();
  readonly #index = new SiteIndex<Site>();
  readonly #selections = new Map<string, Selection>();
  readonly rules: readonly ResolvedRule[];
  /** The named servers in force. A server yields its name to a network, a group or a device. */
  readonly servers: readonly NamedServer[];
  /** The groups of enrolled devices, including the empty ones. */
  readonly delegatedGroups: readonly string[];
  /** The peers whose addresses are known. */
  readonly hosts: readonly GatewayHost[];
  #gatewayAddresses: readonly GatewayAddress[] | undefined;
  readonly #mayBeEmpty: ReadonlySet<string>;
  readonly #serverByName: ReadonlyMap<string, NamedServer>;
  /** The servers whose name something else has. */
  readonly #displacedServers: ReadonlySet<string>;
  /** What the rules leave out. */
  readonly exceptions: ReadonlySet<string>;

  /**
   * @param networks oldest first. If two networks overlap, the later network is not in force.
   * @param delegatedGroups the groups of enrolled devices. A rule may name them even while they are empty.
   * @param emptyGroups further groups that a rule may name while they are empty
   */
  constructor(
    networks: readonly Network[],
    rules: readonly Rule[],
    servers: readonly NamedServer[] = [],
    delegatedGroups: readonly string[] = [],
    emptyGroups: readonly string[] = [],
    hosts: readonly GatewayHost[] = [],
  ) {
    this.hosts = hosts;
    this.#mayBeEmpty = new Set([...delegatedGroups, ...emptyGroups]);
    this.delegatedGroups = delegatedGroups;
    const sites: Site[] = [];
    for (const site of networks.flatMap((network) => siteOf(network) ?? [])) {
      const conflict = conflictOf(site, this.#index.mayConflict(site) ? sites : []);
      if (conflict !== undefined) this.#conflictByNetwork.set(site.name, conflict);
      else sites.push(this.#index.add(site));
    }
    this.networks = sites;
    this.servers = servers.filter(({ name }) => !this.#isTaken(name));
    this.#serverByName = new Map(this.servers.map((server) => [server.name, server]));
    this.#displacedServers = new Set(servers.map(({ name }) => name).filter((name) => this.#isTaken(name)));
    this.exceptions = new Set(rules.flatMap(({ except = [] }) => except));
    this.rules = rules.map((rule) => this.resolve(rule));
  }

  /**
   * Resolves the rule's names, and subtracts its exceptions. Drops sources on the internet, because Arctic carries no
   * connections from there. A rule allows nothing while it is unknown which addresses one of its exceptions stands for.
   */
  resolve(rule: Rule): ResolvedRule {
    const { name, ports, proxy, expires_at, opens_gateways } = rule;
    if (this.lostExceptionOf(rule) !== undefined) return { name, from: [], to: [], ports: [] };
    const select = this.#selectorExcept(rule.except);
    const to = rule.to.flatMap(select);
    const opens = this.#gatewaysIn(to.filter(({ isGateway }) => opens_gateways || isGateway));
    return {
      name,
      from: rule.from.flatMap(select).filter(({ networks }) => !networks[0]?.isInternet),
      to,
      ports: joinPorts([ports?.flatMap((text) => parsePorts(text) ?? [])]),
      ...(opens.length > 0 && { opens }),
      ...(proxy === false && { proxy }),
      ...(expires_at !== undefined && { expires_at }),
    };
  }

  /** Resolves one selector of a rule. The selection is empty if the selector is unknown. */
  select(selector: string): Selection {
    const selection = this.#selections.get(selector) ?? this.#select(selector);
    this.#selections.set(selector, selection);
    return selection;
  }

  /** Each gateway's addresses in its own networks, and its public addresses if the internet is a network. */
  get gatewayAddresses(): readonly GatewayAddress[] {
    this.#gatewayAddresses ??= gatewayAddressesIn(this.networks, this.hosts, ({ name }) => this.select(name).addresses);
    return this.#gatewayAddresses;
  }

  /** Returns the gateways' addresses that the selectors name exactly: by address, as a server or as a gateway. */
  gatewaysNamedIn(selectors: readonly string[]): GatewayAddress[] {
    return this.#gatewaysIn(selectors.map((selector) => this.select(selector)));
  }

  #gatewaysIn(selections: readonly Selection[]): GatewayAddress[] {
    const named = selections.flatMap(hostsIn);
    return named.length === 0
      ? []
      : this.gatewayAddresses.filter(({ cidr }) => named.some((one) => contains(one, cidr)));
  }

  /** True if the addresses of one of the network's gateways are unknown, for example because it has not joined. */
  hasUnknownGateway({ peer_ids, device }: Site): boolean {
    return device === undefined && peer_ids.some((id) => !this.hosts.some(({ peer_id }) => peer_id === id));
  }

  /** True if the selector names a peer that has no LAN yet. Its rule can come first, so that no login is interrupted. */
  awaitsNetwork(selector: string): boolean {
    const host = hostSelectedBy(selector, this.hosts);
    return host !== undefined && !this.select(ALL).networks.some(({ peer_ids }) => peer_ids.includes(host.peer_id));
  }

  /** Finds the rules that allow a connection between two sites. */
  check(traffic: Traffic): Verdict {
    const isAllowing = ({ from, to, ports }: ResolvedRule) =>
      from.some((source) =>
        to.some(({ addresses }) => isMatch({ sources: source.addresses, destinations: addresses, ports }, traffic)),
      );
    const from = this.#networkAt(traffic.source);
    const to = this.#networkAt(traffic.destination);
    const allowing = this.rules.filter(isAllowing);
    const opening = allowing.filter(({ opens }) => opens?.some(({ cidr }) => isInCidr(cidr, traffic.destination)));
    return { from, to, rules: (opening.length > 0 ? opening : allowing).map(({ name }) => name) };
  }

  /** Returns each pair of networks that some rule connects. `isWanted` filters the pairs by the clients' network. */
  connections(isWanted: (from: Site) => boolean = () => true): AllowedConnection[] {
    const byPair = new Map<string, { from: string; to: string; rules: Set<ResolvedRule> }>();
    for (const rule of this.rules)
      for (const from of rule.from.flatMap(({ networks }) => networks).filter(isWanted))
        for (const to of rule.to.flatMap(({ networks }) => networks)) {
          if (!isCarried(from, to)) continue;
          const key = `${from.name} ${to.name}`;
          const pair = byPair.get(key) ?? { from: from.name, to: to.name, rules: new Set() };
          pair.rules.add(rule);
          byPair.set(key, pair);
        }
    return [...byPair.values()].map(({ from, to, rules }) => ({
      from,
      to,
      rules: [...rules].map(({ name }) => name),
      ports: joinPorts([...rules].map(({ ports }) => ports))?.map(formatPorts),
    }));
  }

  /**
   * Returns why a network is not in force, or would not be if it replaced `replaced`. The text completes "the network
   * NAME …".
   */
  problemOfNetwork(network: Network, replaced: string = network.name): string | undefined {
    const site = siteOf(network);
    const others = this.networks.filter(({ name }) => name !== replaced);
    return conflictText(site === undefined ? { cause: "invalid_cidr" } : conflictOf(site, others));
  }

  /** Returns why a network that was passed to the constructor is not in force. */
  conflictFacts(name: string): ConflictFacts | undefined {
    return this.#conflictByNetwork.get(name);
  }

  /** Like {@link conflictFacts}, but returns a text that completes "the network NAME …". */
  conflictOf(name: string): string | undefined {
    return conflictText(this.conflictFacts(name));
  }

  /** Returns why a part of a rule has no effect. The text completes "the rule NAME …". */
  problemOfRule(rule: Rule): string | undefined {
    return this.flawOfRule(rule)?.join(": ");
  }

  /** Like {@link problemOfRule}, but returns the problem and its remedy separately. */
  flawOfRule(rule: Rule): readonly [what: string, remedy: string] | undefined {
    const flaw = this.flawFacts(rule);
    return flaw && SELECTOR_FAULTS[flaw.cause](flaw.selector);
  }

  /** Like {@link problemOfRule}, but returns facts. */
  flawFacts(rule: Rule): FlawFacts | undefined {
    const { from, to } = rule;
    const lost = this.lostExceptionOf(rule);
    if (lost !== undefined) return { cause: "exception_lost", selector: serverMarkedBy(lost) ?? lost };
    const gateway = from.find((selector) => this.select(selector).isGateway);
    if (gateway !== undefined) return { cause: "from_gateway", selector: gateway };
    const mayBeEmpty = (selector: string): boolean =>
      this.select(selector).isGateway
        ? this.awaitsNetwork(selector) || this.networks.some((network) => this.hasUnknownGateway(network))
        : this.#mayBeEmpty.has(selector) ||
          this.#index.named(selector).length > 0 ||
          (this.delegatedGroups.length > 0 && personNamedBy(selector) !== undefined);
    const unknown = [...from, ...to].find((one) => this.select(one).addresses.length === 0 && !mayBeEmpty(one));
    if (unknown === ALL) return { cause: "no_networks", selector: unknown };
    if (unknown !== undefined) {
      if (this.select(unknown).isGateway) return { cause: "unknown_gateway", selector: unknown };
      const isAddresses = parseCidr(unknown) !== undefined || this.#serverByName.has(unknown);
      return { cause: isAddresses ? "outside_networks" : "unknown_name", selector: unknown };
    }
    const outside = from.find((selector) => this.select(selector).networks[0]?.isInternet);
    return outside === undefined ? undefined : { cause: "from_internet", selector: outside };
  }

  /**
   * Returns an exception whose hosts may still be in the rule's sides, at addresses that the exception does not give: a
   * server that has lost its name or its network, or the real addresses of a mapped network. Agents refuse such edits, but
   * two concurrent edits can have this result.
   */
  lostExceptionOf({ except }: Rule): string | undefined {
    return except?.find((selector) => {
      const part = parseCidr(selector);
      if (part !== undefined) return this.#isOnlyUnmapped(part);
      const marked = serverMarkedBy(selector);
      const server = this.#serverByName.get(marked ?? selector);
      if (server !== undefined) return this.flawOfServer(server) !== undefined;
      return marked !== undefined || this.#displacedServers.has(selector);
    });
  }

  #isOnlyUnmapped(part: Cidr): boolean {
    const isAtSite = ({ cidr, as, addresses }: Site) =>
      as !== undefined && overlaps(parseCidr(cidr) ?? addresses, part);
    const isSeen = ({ isInternet, addresses }: Site) => !isInternet && overlaps(addresses, part);
    return this.networks.some(isAtSite) && !this.networks.some(isSeen);
  }

  /** Returns the first reason why a named server, or one of its addresses, has no effect. */
  flawOfServer({ name, addresses }: NamedServer): ServerFlaw | undefined {
    if (this.#isTaken(name)) return { cause: "name_taken" };
    return addresses.flatMap((address) => this.flawOfAddress(address) ?? [])[0];
  }

  /** Returns why a server cannot have this address. */
  flawOfAddress(text: string): Exclude<ServerFlaw, { cause: "name_taken" }> | undefined {
    const address = parseAddress(text);
    if (address === undefined) return { cause: "outside_networks", address: text };
    if (this.lanAt(address) !== undefined) return undefined;
    for (const { name, cidr, as, addresses } of this.networks) {
      const real = as === undefined ? undefined : parseCidr(cidr);
      if (real === undefined || !isInCidr(real, address)) continue;
      const mapped = formatAddress({ ...address, value: address.value - real.network + addresses.network });
      return { cause: "unmapped_address", address: text, network: name, mapped };
    }
    return { cause: "outside_networks", address: text };
  }

  /** Returns the network that contains an address, unless that is the internet or an enrolled device. */
  lanAt(address: IpAddress): Site | undefined {
    const site = this.#index.at(address);
    return site?.enrolment === undefined ? site : undefined;
  }

  #isTaken(name: string): boolean {
    return name === ALL || this.#index.has(name) || this.delegatedGroups.includes(name);
  }

  /** Returns a function that resolves a selector without these exceptions. Equal arguments give the same selection. */
  #selectorExcept(except: readonly string[] = []): (selector: string) => Selection | Selection[] {
    if (except.length === 0) return (selector) => this.select(selector);
    const names = except.filter((one) => parseCidr(one) === undefined);
    const holes = holesOf(
      names.map((name) => this.select(serverMarkedBy(name) ?? name)),
      except.flatMap((one) => parseCidr(one) ?? []),
    );
    return (selector) => {
      const key = [selector, ...except.toSorted()].join("!");
      const selection = this.#selections.get(key) ?? remainderOf(this.select(selector), holes, key);
      this.#selections.set(key, selection);
      // A selector of the internet also says which traffic a gateway keeps off its own uplink, so a CIDR stays CIDRs.
      const isSplit = selection.cut && selection.networks[0]?.isInternet && parseCidr(selector)?.prefix;
      return isSplit ? selection.addresses.map((part) => this.select(formatCidr(part))) : selection;
    };
  }

  #selectServer({ name, addresses: texts }: NamedServer): Selection {
    const networks = new Set<Site>();
    const addresses: Cidr[] = [];
    for (const address of [...new Set(texts)].flatMap((text) => parseAddress(text) ?? [])) {
      const lan = this.lanAt(address);
      if (lan === undefined) continue;
      networks.add(lan);
      addresses.push(hostOf(address));
    }
    return { selector: name, networks: [...networks], addresses, isServer: true };
  }

  /** As in DNS, the name stands for the addresses in LANs. */
  #selectGateway(selector: string): Selection {
    const selected = hostSelectedBy(selector, this.hosts);
    const own = this.gatewayAddresses.filter(({ host, network }) => host === selected && !network.isInternet);
    return {
      selector,
      networks: [...new Set(own.map(({ network }) => network))],
      addresses: own.map(({ cidr }) => cidr),
      isServer: true,
      isGateway: true,
    };
  }

  #select(selector: string): Selection {
    const server = this.#serverByName.get(selector);
    if (server !== undefined) return this.#selectServer(server);
    if (!this.#isTaken(selector) && gatewayNamedBy(selector) !== undefined) return this.#selectGateway(selector);
    const part = parseCidr(selector);
    const networks = part === undefined ? this.#named(selector) : this.#around(part);
    const addresses = networks.flatMap(({ addresses, isInternet }) =>
      isInternet ? this.#publicPartOf(part ?? addresses) : [part ?? addresses],
    );
    return { selector, networks: addresses.length === 0 ? [] : networks, addresses };
  }

  #named(selector: string): Site[] {
    const person = personNamedBy(selector);
    if (person !== undefined && !this.#index.has(selector))
      return this.networks.filter(({ person_id }) => person_id === person);
    if (selector !== ALL)
      return this.#index.named(selector).filter(({ name, enrolment }) => enrolment !== "lapsed" || name !== selector);
    return this.networks.filter(({ isInternet, device }) => !isInternet && device === undefined);
  }

  /** Returns the most specific network that contains these addresses, or an empty list. */
  #around(part: Cidr): Site[] {
    const around = this.networks.filter(
      ({ addresses, enrolment }) => enrolment === undefined && contains(addresses, part),
    );
    return around.sort((a, b) => b.addresses.prefix - a.addresses.prefix).slice(0, 1);
  }

  #publicPartOf(part: Cidr): Cidr[] {
    const named = this.networks.filter(({ isInternet }) => !isInternet).flatMap(({ cidr, as }) => [cidr, as ?? cidr]);
    const holes = [...NOT_PUBLIC, ...named].flatMap((text) => parseCidr(text) ?? []);
    return without(part, holes);
  }

  #networkAt(address: IpAddress): Site | undefined {
    const around = this.networks.filter(({ addresses }) => isInCidr(addresses, address));
    const isPublic = ({ name }: Site) => this.select(name).addresses.some((part) => isInCidr(part, address));
    return around.find(({ isInternet }) => !isInternet) ?? around.find(isPublic);
  }
}

interface Dated {
  readonly changed_at: string;
}

/**
 * Networks, rules and devices, resolved. If two networks overlap, the network that was changed earlier is in force. An
 * enrolled device always yields to what an operator has signed.
 */
export function accessFrom(
  networks: readonly (Network & Dated)[],
  rules: readonly Rule[],
  devices: readonly (AnyDevice & Dated)[] = [],
  servers: readonly NamedServer[] = [],
  groups: readonly string[] = [],
  emptyGroups: readonly string[] = [],
  hosts: readonly GatewayHost[] = [],
): Access {
  const ofDevices = devices.flatMap((one) =>
    networksOfDevice(one).map((network) => ({ ...network, changed_at: one.changed_at })),
  );
  const all = [...networks, ...ofDevices];
  const signed = all.filter(({ enrolment }) => enrolment === undefined);
  const byAge = signed.sort((a, b) => Date.parse(a.changed_at) - Date.parse(b.changed_at));
  return new Access(
    [...byAge, ...all.filter(({ enrolment }) => enrolment !== undefined)],
    rules,
    servers,
    groups,
    emptyGroups,
    hosts,
  );
}

/**
 * True if rules apply between two networks. A gateway that serves both networks routes their traffic itself, unless one
 * of them is a device.
 */
export function isCarried(from: Site, to: Site): boolean {
  const isApart = from.device !== to.device || from.peer_ids.some((peer) => !to.peer_ids.includes(peer));
  return from.addresses.family === to.addresses.family && isApart;
}
