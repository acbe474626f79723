/** Compares what probes saw through Arctic with what they saw between routers, and with what Arctic says. Pure. */
import { isDeepStrictEqual } from "node:util";
import { createRandom } from "@arctic/testkit/base/random.ts";
import type { Configuration } from "../gateway/configurations.ts";
import {
  addressIn,
  connectedLans,
  familyOf,
  HOST,
  HOST_CONFIGURATIONS,
  type Lan,
  OWN_NUMBER,
  PORT,
  ROUTER,
  type Setup,
  type Site,
  siteOf,
} from "./model/layout.ts";
import {
  activeGateway,
  gatewaysOf,
  hasAddress,
  internetClients,
  losesIpv6Uplink,
  networkNamed,
  permissionsOf,
  SERVICES,
  type State,
} from "./model/state.ts";
import { type Outcome, type Outcomes, type Probe, prefixOf } from "./probes.ts";
import type { Answer, Question } from "./questions.ts";

export interface Situation {
  readonly setup: Setup;
  readonly state: State;
}

/**
 * What the probes see between fresh routers. The three outcomes differ in which end of a pair of flows sent first: one
 * end, the other end, or both at once.
 */
export type Expected = readonly [Outcomes, Outcomes, Outcomes];

/** A question, and the verdict that matches what its probe saw. */
export interface Inquiry {
  readonly probe: Probe;
  readonly question: Question;
  readonly verdict: "passes" | "fails" | "unfiltered";
}

/** The host number of the configuration `snat`. */
const SNAT_NUMBER = 2;
const QUESTIONS_PER_STEP = { "access check": 12, trace: 1 } as const;

/** Describes how a probe differs from the routers, if it does. A flow is judged together with its partner. */
export function differenceOf(now: Situation, probe: Probe, expected: Expected, seen: Outcomes): string | undefined {
  const names = probe.partner === undefined ? [probe.name] : [probe.name, probe.partner];
  const textIn = (outcomes: Outcomes) =>
    names.map((name) => outcomeText(now, probe, outcomes[name])).join(", and back ");
  const accepted = [...new Set(expected.map(textIn))];
  // Each direction of a pair may match a different sending order, as long as that loses no packet.
  const arrivesAsInSomeOrder = (name: string) =>
    seen[name] !== undefined &&
    expected.some((outcomes) => outcomeText(now, probe, outcomes[name]) === outcomeText(now, probe, seen[name]));
  // If the server sends first, its gateway treats the client's packets as replies, and does not translate them.
  const isMasqueraded = (name: string) =>
    outcomeText(now, probe, expected[0][name]).includes("from the gateway") ||
    expected[0][name]?.source?.endsWith(`.${SNAT_NUMBER}`) === true;
  const serverMayBegin = names.length === 2 || (probe.kind === "udp" && isAnswerAllowed(now.state, probe));
  if (serverMayBegin && names.some(isMasqueraded) && names.every((name) => seen[name]?.at !== undefined))
    return undefined;
  if (accepted.includes(textIn(seen)) || names.every(arrivesAsInSomeOrder)) return undefined;
  return `${probe.name}: between routers ${accepted.join(" OR ")}; through Arctic ${textIn(seen)}`;
}

/** Whether a reply that is in flight during a change is allowed as a flow of its own. */
const isAnswerAllowed = (state: State, { name, from, to: target }: Probe): boolean =>
  name.startsWith("running") &&
  permissionsOf(state).some(
    ({ from: server, to, ports }) =>
      ports === "all" &&
      to !== "internet" &&
      to.network.name === from?.name &&
      "lan" in target &&
      server.network.name === target.lan.name,
  );

function outcomeText(now: Situation, { to, kind }: Probe, { at, source = "", isAnswered }: Outcome = {}): string {
  if (at === undefined) return "nothing arrives";
  // Which address a gateway's own servers see depends on the path, and docs/reference/routing.md lists a difference for TCP.
  const from = to.type === "gateway" || to.type === "public-address" ? "" : ` from ${ownerOf(now, source)}`;
  const isAnswerable = kind !== "phone" && kind !== "esp" && kind !== "stray";
  return `${at} gets it${from}${isAnswerable && isAnswered !== true ? " but its answer is lost" : ""}`;
}

/** A gateway has several addresses, and may use any of them. */
function ownerOf({ setup, state }: Situation, address: string): string {
  const owners = setup.hosts.filter(({ name }) => {
    const numbers = [OWN_NUMBER[name], ...(name === activeGateway(state, siteOf(name)) ? [ROUTER] : [])];
    return connectedLans(setup, name).some((lan) =>
      [lan.real, prefixOf(setup, state, lan)].some((prefix) =>
        numbers.some((one) => addressIn(prefix, one) === address),
      ),
    );
  });
  return owners.length === 0 ? address : `the gateway ${owners.map(({ name }) => name).join(" or ")}`;
}

/**
 * Two worlds that carry no traffic would also agree, so the control probes must pass. The laptop always reaches the
 * machine beside it.
 */
export function failedControls(now: Situation, probes: readonly Probe[], [outcomes]: Expected): string[] {
  const neighbour = addressIn(now.state.location.prefix, HOST.main);
  const local = probes.filter(({ to, destination }) => to.type === "local" && destination === neighbour);
  return [...local, ...controlsBetweenSites(now, probes)].flatMap(({ name }) =>
    outcomes[name]?.isAnswered === true ? [] : [`${name} fails between the routers`],
  );
}

/** No host configuration blocks traffic between the main machines of a and b. */
function controlsBetweenSites({ setup, state }: Situation, probes: readonly Probe[]): Probe[] {
  const isOpen = permissionsOf(state).some(
    ({ from, to, ports }) =>
      from.network.name === "a" &&
      to !== "internet" &&
      to.network.name === "b" &&
      to.own === undefined &&
      to.block === undefined &&
      ports === "all",
  );
  if (!isOpen || state.failure !== undefined || setup.hosts.some(({ hasNamespace }) => !hasNamespace)) return [];
  const isMain = (address = "") => address.endsWith(`.${HOST.main}`);
  return probes
    .filter(
      ({ from, to, port }) =>
        from?.name === "a" && to.type === "machine" && to.lan.name === "b" && port !== PORT.barred,
    )
    .filter(({ kind, source, destination }) => kind !== "stray" && isMain(source) && isMain(destination));
}

/** `stalls` means that the connection carries no more data but may stay open, as it does between routers. */
export type Fate = "lasts" | "ends" | "stalls";

/**
 * Returns what a step must do to a TCP connection that was open before it, or `undefined` if the
 * connection may either last or end.
 */
export function fateOf(
  flow: Probe,
  before: State,
  after: State,
  was: Outcome = {},
  is: Outcome = {},
): Fate | undefined {
  if (flow.kind !== "tcp" || was.isAnswered !== true) return undefined;
  const sites = sitesOnPath(flow, before);
  const isFailing = [before, after].some(({ failure }) => failure && sites.includes(siteOf(failure.gateway)));
  // A connection waits for a gateway that has failed. Arctic is not responsible for ending a connection that did not
  // pass through it. If a new service sends later connections into a dead end, the existing connection's own rule
  // still allows it.
  const isDiverted = flow.to.type === "served" && after.services.some((name) => !before.services.includes(name));
  // Without the proxy, nothing can reset a connection whose network has gone.
  const losesNetwork = after.networks.length < before.networks.length || after.internet.length < before.internet.length;
  // Nothing reaches a device that is locked out, or whose new file lacks the route.
  const hasDevice = flow.from?.device !== undefined || ("lan" in flow.to && flow.to.lan.device !== undefined);
  const isCutOff = hasDevice && (losesNetwork || after.devices.length < before.devices.length);
  const end = isCutOff || (losesNetwork && before.rules.some(({ isProxied }) => !isProxied)) ? "stalls" : "ends";
  if (is.isAnswered !== true) return isFailing || isDiverted || !isThroughArctic(flow, before) ? undefined : end;
  const treatment = (state: State) => ({
    networks: [flow.from, "lan" in flow.to ? flow.to.lan : undefined].map((lan) =>
      networkNamed(state, lan?.name ?? ""),
    ),
    gateways: sites.map((site) => [gatewaysOf(state, site), activeGateway(state, site)]),
    services: flow.to.type === "served" ? state.services : [],
    // The connection may be older than its service. The host's SNAT hides that a rule still carries it.
    rules: flow.to.type === "served" && was.source?.endsWith(`.${SNAT_NUMBER}`) ? state.rules : [],
    unproxied: state.rules.filter(({ isProxied }) => !isProxied),
    isThroughArctic: isThroughArctic(flow, state),
  });
  return isDeepStrictEqual([was, treatment(before)], [is, treatment(after)]) ? "lasts" : undefined;
}

export function sitesOnPath({ from, to }: Probe, state: State): Site[] {
  const hub = to.type === "served" && state.services.includes("to-hub") ? [SERVICES["to-hub"].exit] : [];
  return [...(from === undefined ? [] : [from.site]), ...hub, "lan" in to ? to.lan.site : "b"];
}

/** Whether the probe begins at, passes through or ends at a metered site. */
export function isOnMeteredPath({ setup, state }: Situation, probe: Probe): boolean {
  const sites = sitesOnPath(probe, state);
  return setup.hosts.some(({ name, isMetered }) => isMetered && (name === probe.place || sites.includes(siteOf(name))));
}

/** False within a site, and if the client's site has its own route to this public address. */
export function isThroughArctic({ from, to, source = "" }: Probe, state: State): boolean {
  if (to.type === "neighbour") return false;
  return (
    "lan" in to || internetClients(state).some((one) => one.network.name === from?.name && hasAddress(one, source))
  );
}

/** Draws questions about probes, with equal numbers of probes for each verdict. */
export function inquiriesOf(now: Situation, probes: readonly Probe[], seen: Outcomes, seed: number): Inquiry[] {
  const random = createRandom(seed);
  const shuffled = probes.map((probe) => ({ probe, rank: random.next() })).sort((a, b) => a.rank - b.rank);
  return (["access check", "trace"] as const).flatMap((command) => {
    const all = shuffled.flatMap(({ probe }) => inquiryOf(now, command, probe, seen[probe.name]) ?? []);
    return ["passes", "fails", "unfiltered"].flatMap((verdict) =>
      all.filter((one) => one.verdict === verdict).slice(0, QUESTIONS_PER_STEP[command]),
    );
  });
}

/** Returns `undefined` if the probe's outcome does not determine the command's answer. */
export function inquiryOf(
  now: Situation,
  command: Question["command"],
  probe: Probe,
  outcome: Outcome = {},
): Inquiry | undefined {
  const { setup, state } = now;
  const { from, to, kind, destination, port, source = "" } = probe;
  if (from === undefined || (kind !== "tcp" && kind !== "udp" && kind !== "icmp")) return undefined;
  const isOutside = !isThroughArctic(probe, state);
  const verdict = isOutside ? verdictOutside(state, probe, from) : outcome.isAnswered === true ? "passes" : "fails";
  const peer = from.device?.gateway ?? activeGateway(state, from.site);
  if (verdict === undefined || peer === state.failure?.gateway) return undefined;
  // Only the exit's firewall knows which ports of its public address it forwards.
  if (to.type === "public-address" && port !== PORT.other) return undefined;
  if (command === "access check" && verdict === "fails" && !isOutside && mayFailElsewhere(now, probe, from))
    return undefined;
  // Rules, and therefore questions, identify a client by its mapped address.
  const known = networkNamed(state, from.name) === undefined ? from.real : prefixOf(setup, state, from);
  if (setup.hasSameAddresses && known === from.real && from.site !== "b" && from.link === "lan0") return undefined;
  const isMapped = to.type === "neighbour" && networkNamed(state, to.lan.name)?.isMapped === true;
  const server = isMapped ? destination.replace(to.lan.real, to.lan.mapped) : destination;
  const request = { source: known + source.slice(from.real.length), destination: server, protocol: kind };
  return {
    probe,
    verdict,
    question: { command, peer, request: { ...request, ...(port === undefined ? {} : { port }) } },
  };
}

/** Arctic must say that it does not filter such a probe of a named LAN, unless it refuses the LAN's IPv6. */
function verdictOutside(state: State, { to, destination }: Probe, from: Lan): Inquiry["verdict"] | undefined {
  if (from.device !== undefined || networkNamed(state, from.name) === undefined) return undefined;
  if (to.type !== "web") return to.type === "neighbour" ? "unfiltered" : undefined;
  return familyOf(destination) === 6 && losesIpv6Uplink(state, from) ? "fails" : "unfiltered";
}

/**
 * `access check` consults only the configuration. It knows nothing of the hosts' firewalls and routes, or of failures.
 */
export function mayFailElsewhere({ setup, state }: Situation, probe: Probe, from: Lan): boolean {
  const { to, port } = probe;
  const sites = sitesOnPath(probe, state);
  if (state.failure !== undefined && sites.includes(siteOf(state.failure.gateway))) return true;
  // The other gateway reaches that address over the wire, and the server answers it over the LAN.
  if (to.type === "public-address" && activeGateway(state, "b") !== "b") return true;
  // The hub uses its default route for destinations that are not in any network.
  if (to.type === "served" && networkNamed(state, to.lan.name) === undefined) return true;
  const isBetweenFirstLans = to.type === "machine" && from.link === "lan0" && to.lan.link === "lan0";
  return setup.hosts.some(({ name, configuration }) => {
    const { isFirewall }: Configuration = HOST_CONFIGURATIONS[configuration];
    if (!sites.includes(siteOf(name))) return false;
    if (configuration === "wg-quick") return !("lan" in to);
    return (isFirewall === true || configuration === "docker") && (!isBetweenFirstLans || port === PORT.barred);
  });
}

export function wrongAnswerOf({ probe, question, verdict }: Inquiry, answer: Answer | undefined): string | undefined {
  if (answer?.verdict === verdict || answer?.verdict === "unknown") return undefined;
  // `access check` cannot know the site of a client that is not in any network. It must then name the
  // gateway that it assumes.
  const assumed = /holds only if its packets reach (\w+)/.exec(answer?.text ?? "")?.[1];
  if (verdict === "fails" && assumed !== undefined && assumed !== question.peer) return undefined;
  return `${probe.name} ${verdict}, but ${question.command} on ${question.peer} says: ${answer?.text}`;
}
