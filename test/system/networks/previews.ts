/**
 * Compares what the CLI says that changes will do with the connections that begin and cease to work. It reads the lines
 * as a person does, and uses none of the product's code. Pure.
 */
import { BlockList } from "node:net";
import { isThroughArctic, mayFailElsewhere, sitesOnPath } from "./judge.ts";
import { addressIn, familyOf, HOST, type Lan, lansOf, type Setup, siteOf } from "./model/layout.ts";
import { INTERNET, losesIpv6Uplink, type State } from "./model/state.ts";
import { newFlows, type Outcomes, type Probe } from "./probes.ts";

export interface Preview {
  /** The command that printed it. */
  readonly line: string;
  readonly opens: readonly string[];
  readonly closes: readonly string[];
}

/** A state, and what the probes saw in it. The empty cluster has no outcomes: only its sites' own uplinks work. */
export interface Seen {
  readonly state: State;
  readonly outcomes: Outcomes | undefined;
}

const UPLINK = "its own uplink";
const LINE = /^(.+?)(?: \((.+?)\))? → (.+?)(?: \((.+?)\))?: (.+)$/;

/** Returns a sentence for each probe about which the previews, taken in order, are wrong. */
export function wrongPreviews(setup: Setup, before: Seen, after: Seen, previews: readonly Preview[]): string[] {
  const states = [before.state, after.state];
  if (states.some(({ failure }) => failure) || before.state.location !== after.state.location) return [];
  const earlier = new Map(newFlows(setup, before.state).map((probe) => [identityOf(probe), probe]));
  return newFlows(setup, after.state).flatMap((probe) => {
    const old = earlier.get(identityOf(probe));
    if (old === undefined || probe.from === undefined || !isDecidedByPolicy(setup, states, probe, probe.from))
      return [];
    const was = works(setup, before, old);
    const is = works(setup, after, probe);
    const { from } = probe;
    const mayFail = states.some((state) => mayFailElsewhere({ setup, state }, probe, from));
    // No probe is sent in the empty cluster, so it is unknown what such a site's uplink lets through.
    if (probe.to.type === "web" && !hasNat(setup, from) && [before, after].some(({ outcomes }) => !outcomes)) return [];
    if (mayFail && !was && !is) return [];
    const isToIpv6Web = probe.to.type === "web" && familyOf(probe.destination) === 6;
    if (!isToIpv6Web || !states.some((state) => losesIpv6Uplink(state, from)))
      return wrongClaimAbout(setup, probe, from, was, is, previews) ?? [];
    // The line about the IPv6 uplink names the LAN's IPv4 network. The lines of a rule for IPv6 do not know of that line.
    if (states.some((state) => isThroughArctic(probe, state))) return [];
    const lan = lansOf(setup).find(({ machine, real }) => machine === from.machine && familyOf(real) === 4) as Lan;
    return wrongClaimAbout(setup, { ...probe, source: addressIn(lan.real, HOST.main) }, lan, was, is, previews) ?? [];
  });
}

function works(setup: Setup, { outcomes }: Seen, { name, to, from }: Probe): boolean {
  if (outcomes !== undefined) return outcomes[name]?.isAnswered === true;
  return to.type === "web" && from !== undefined && from.device === undefined && hasNat(setup, from);
}

/** That host's firewall forwards only its first LAN, and not its guests. */
function hasNat({ hosts }: Setup, { site, name: lan }: Lan): boolean {
  return lan !== "guests" && hosts.some(({ name, configuration }) => name === site && configuration === "masquerade");
}

/** The same for a probe before and after its destination is mapped. */
function identityOf({ name, destination, to }: Probe): string {
  if (!("lan" in to)) return name;
  return `${name.replace(/ to .*/, "")} ${to.type} ${to.lan.name} ${destination.replace(/.*[.:]/, "")}`;
}

/** Previews know the policy. They do not know who signs in, which file a laptop has, or what a host or its uplink lacks. */
function isDecidedByPolicy(setup: Setup, states: readonly State[], probe: Probe, from: Lan): boolean {
  const { kind, to, destination } = probe;
  if (!["tcp", "udp", "icmp"].includes(kind) || !["machine", "gateway", "web"].includes(to.type)) return false;
  const lans = [from, ...("lan" in to ? [to.lan] : [])];
  if (lans.some(({ device }) => device?.isEnrolled)) return false;
  // A device also reaches its own site at the real addresses.
  if (
    "lan" in to &&
    from.device &&
    to.lan.site === from.site &&
    states.some(({ networks }) => networks.some((one) => one.name === to.lan.name && one.isMapped))
  )
    return false;
  const sites = states.flatMap((state) => sitesOnPath(probe, state));
  const hosts = setup.hosts.filter(({ name }) => sites.includes(siteOf(name)));
  const lacksUplink = to.type === "web" && familyOf(destination) === 6 && hosts.some(({ isBehindNat }) => isBehindNat);
  return !lacksUplink && hosts.every(({ hasNamespace }) => hasNamespace);
}

function wrongClaimAbout(
  setup: Setup,
  probe: Probe,
  from: Lan,
  was: boolean,
  is: boolean,
  previews: readonly Preview[],
): string | undefined {
  const { to } = probe;
  const lan = "lan" in to ? to.lan : undefined;
  const names =
    to.type === "gateway" ? [`${to.gateway}.gateway`] : lan ? [lan.name] : [INTERNET[4], INTERNET[6], UPLINK];
  const about = (lines: readonly string[], targets: readonly string[]) =>
    lines.find((line) => isAbout(line, probe, from, targets, lan));
  // The manual says that a line for a LAN includes what its gateway answers without a rule of its own.
  const isImplied =
    to.type === "gateway" &&
    (probe.kind === "icmp" ||
      setup.hosts.some(({ name, allowHost }) => siteOf(name) === siteOf(to.gateway) && allowHost !== "none"));
  let possible = [was];
  for (const { line, opens, closes } of previews) {
    const opened = about(opens, names);
    const closed = about(closes, names);
    // Only some sites have the NAT that makes their own uplink work.
    const isOfUplink = (text: string | undefined) => text?.includes(UPLINK) === true && !hasNat(setup, from);
    if (closed !== undefined && !isOfUplink(closed) && !possible.includes(true))
      return `${probe.name} did not work, but ${line} closes ${closed}`;
    // A LAN that gets other addresses closes at the old ones, and so does its gateway.
    const closesLan = isImplied && lan !== undefined && about(closes, [lan.name]) !== undefined;
    if (opened !== undefined && closed === undefined && !closesLan && !possible.includes(false))
      return `${probe.name} worked already, but ${line} opens ${opened}`;
    if (opened !== undefined || closed !== undefined)
      possible = isOfUplink(opened) ? [true, false] : [opened !== undefined];
    if (isImplied && lan && about(opens, [lan.name])) possible.push(true);
    if (closesLan) possible.push(false);
  }
  if (possible.includes(is)) return undefined;
  const said = previews.map(({ line }) => line).join("; ");
  return `${probe.name} ${was ? "worked" : "failed"} before and ${is ? "works" : "fails"} after, unlike the effects of: ${said}`;
}

function isAbout(line: string, probe: Probe, from: Lan, targets: readonly string[], lan: Lan | undefined): boolean {
  const [head = "", ...exceptions] = line.split(/, but not |; open already: (?=\S+ →)/);
  const [, client, clients, server = "", servers, ports = ""] = LINE.exec(head) ?? [];
  const matches = (sources: string | undefined, destinations: string | undefined, list: string): boolean =>
    hasAddress(sources, probe.source ?? "", from) &&
    hasAddress(destinations, probe.destination, lan) &&
    hasPort(list, probe);
  if (client !== from.name || !targets.includes(server) || !matches(clients, servers, ports)) return false;
  return !exceptions.some((text) => {
    const [, sources, , destinations, , list = ""] = LINE.exec(text) ?? [];
    return sources !== undefined && matches(sources, destinations, list);
  });
}

/** A device's line has no addresses. An address in a LAN counts in its real and in its mapped form. */
function hasAddress(cidrs: string | undefined, address: string, lan: Lan | undefined): boolean {
  if (cidrs === undefined) return true;
  const [whole = "", holes] = cidrs.split(" except ");
  if (holes !== undefined) return hasAddress(whole, address, lan) && !hasAddress(holes, address, lan);
  const list = new BlockList();
  const type = `ipv${familyOf(address)}` as const;
  for (const [network = "", length] of cidrs.split(",").map((cidr) => cidr.split("/")))
    if (familyOf(network) === familyOf(address)) list.addSubnet(network, Number(length), type);
  const forms = lan ? [lan.real, lan.mapped].map((prefix) => prefix + address.replace(/.*[.:]/, "")) : [address];
  return forms.some((form) => list.check(form, type));
}

function hasPort(text: string, probe: Probe): boolean {
  const [, excepted] = /^all ports(?:(?: except|; open already:) (.+))?$/.exec(text) ?? [];
  if (text.startsWith("all ports")) return excepted === undefined || !hasPort(excepted, probe);
  return text.split(",").some((item) => {
    const [protocol, first = "0", last = item.includes("/") ? first : "65535"] = item.split(/[/-]/);
    return protocol === probe.kind && Number(first) <= (probe.port ?? 0) && (probe.port ?? 0) <= Number(last);
  });
}
