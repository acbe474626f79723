/** Decides the connections that a gateway leaves to its own routes: within its site, or through its uplink. Pure. */

import { NOT_PUBLIC } from "../../base/not-public.ts";
import { type Cidr, formatAddress, type IpAddress, isInCidr, parseCidr } from "../../encoding/cidr.ts";
import { connectedLans } from "../gateways.ts";
import { ruleClosingUplink } from "../internet-ipv6.ts";
import { atItsSite } from "../matches-at-gateway.ts";
import type { Site } from "../sites.ts";
import { gatewaysOfContainer } from "./containers.ts";
import type { Asked, Followed, Outcome, Topology } from "./topology.ts";

type Verdict = Pick<Followed, "is_allowed" | "is_unfiltered" | "reason">;

const BY_HOST = "whose own routes and firewall decide";

/**
 * Returns undefined if Arctic handles the connection. Clients may use any gateway of their network, so a connection that
 * the first gateway refuses is still unfiltered if it passes another.
 * @param outcomes at each gateway of the client's network, in the order of use
 */
export function verdictOutside(
  asked: Asked & { readonly lan: Site },
  outcomes: readonly Outcome[],
  topology: Topology,
): Verdict | undefined {
  const working = outcomes.filter(({ entry }, at) => at === 0 || !topology.isDown(entry));
  const verdicts = working.map((outcome) => verdictAt(asked, outcome, topology));
  const [first] = verdicts;
  if (first === undefined && working[0]?.type === "carried") return undefined;
  const passing = verdicts.find((verdict) => verdict?.is_unfiltered);
  if (passing === undefined) return first;
  const refusals = working.filter(({ type }, at) => type === "refused" && verdicts[at] === undefined);
  return { ...passing, reason: [passing.reason, ...refusals.map(({ reason }) => `but ${reason}`)].join("; ") };
}

/** Decides for a client outside all networks, such as a guest LAN's, if a gateway is connected to that client. */
export function verdictOfUnnamed({ traffic, to }: Asked, topology: Topology): Verdict | undefined {
  const { access, gateways, hopAt } = topology;
  const [owner] = gatewaysOfContainer(traffic.source, topology);
  const isInternet = (to === undefined || to.isInternet) && isPublic(traffic.destination);
  const gateway = access.hosts.find(({ peer_id }) => {
    if (owner !== undefined && owner !== peer_id) return false;
    const lans = connectedLans(gateways(peer_id));
    const has = (address: IpAddress) => lans.some((lan) => isInCidr(lan, address));
    const isOwnLan = to?.device === undefined && to?.as === undefined && to?.peer_ids.includes(peer_id);
    const staysOutside = has(traffic.source) && (has(traffic.destination) || isOwnLan || isInternet);
    return staysOutside && hopAt(peer_id).decide(traffic).type === "ignored";
  });
  const source = formatAddress(traffic.source);
  return (
    gateway &&
    unfiltered(`${source} is in no network, but is connected to ${gateways(gateway.peer_id).name}, ${BY_HOST}`)
  );
}

function verdictAt(asked: Asked & { readonly lan: Site }, outcome: Outcome, topology: Topology): Verdict | undefined {
  const { to } = asked;
  if (outcome.services.length > 0) return undefined;
  return to === undefined || to.isInternet
    ? towardsUplink(asked, outcome, topology)
    : towardsLan(asked, to, outcome, topology);
}

function towardsLan(
  { traffic, lan }: Asked & { readonly lan: Site },
  to: Site,
  { code, entry }: Outcome,
  { access, gateways, hopAt }: Topology,
): Verdict | undefined {
  const gateway = gateways(entry).name;
  const destination = formatAddress(traffic.destination);
  const isNamedHere = (own: Site) =>
    own.peer_ids.includes(entry) && isInCidr(atItsSite(own.addresses, own), traffic.destination);
  const isConnected = code === "destination_connected" && lan.device === undefined;
  // No gateway can tell a second interface in that network from an unnamed LAN with the same addresses.
  if (isConnected && !to.peer_ids.includes(entry) && !access.networks.some(isNamedHere))
    return unfiltered(
      `${destination} is connected to ${gateway}, ${BY_HOST}. If that LAN is not ${to.name}, the connection never reaches ${to.name}: arctic networks update ${to.name} --as CIDR`,
    );
  if (to.device !== lan.device || !to.peer_ids.includes(entry)) return undefined;
  const real = formatAddress(hopAt(entry).atItsSite(traffic.destination));
  const where =
    to === lan ? `both ends are in ${lan.name}` : `${lan.name} and ${to.name} are both behind ${gateway}, ${BY_HOST}`;
  if (real === destination) return unfiltered(where);
  return unfiltered(`${where}; but there, only the address ${real} reaches the server, and ${destination} is refused`);
}

function towardsUplink(
  { traffic, lan, to }: Asked & { readonly lan: Site },
  { type, code, entry }: Outcome,
  { access, gateways, hopAt }: Topology,
): Verdict | undefined {
  if (lan.device !== undefined) return undefined;
  const gateway = gateways(entry).name;
  const destination = formatAddress(traffic.destination);
  const hop = hopAt(entry);
  if (
    to !== undefined &&
    hop.isHostAddress(hop.atItsSite(traffic.source)) &&
    !isNamedPart(traffic.destination, lan, access)
  )
    return unfiltered(`the programs on ${gateway} reach the internet through its own uplink`);
  if (type !== "ignored" && !to?.peer_ids.includes(entry)) return undefined;
  if (code === "destination_connected") return unfiltered(`${destination} is connected to ${gateway}, ${BY_HOST}`);
  if (!isPublic(traffic.destination)) return undefined;
  const rule = traffic.destination.family === 6 ? ruleClosingUplink(lan, entry, access, gateways) : undefined;
  if (rule === undefined)
    return unfiltered(`no rule sends ${lan.name} to ${destination}, so it leaves at ${gateway}, ${BY_HOST}`);
  const remedy = "allow it with a rule to the network ::/0";
  const reason = `not allowed: at ${gateway}, the rule ${rule} governs this LAN's internet traffic, so its IPv6 may not use the uplink: ${remedy}`;
  return { is_allowed: false, reason };
}

/** Whether a rule leads a LAN to a part of the internet with this address. A gateway's programs use such a route, too. */
function isNamedPart(address: IpAddress, lan: Site, { rules }: Topology["access"]): boolean {
  const isPart = (cidr: Cidr | undefined) => cidr !== undefined && cidr.prefix > 0 && isInCidr(cidr, address);
  return rules.some(
    ({ from, to }) =>
      from.some(({ networks }) => networks.includes(lan)) && to.some(({ selector }) => isPart(parseCidr(selector))),
  );
}

function isPublic(address: IpAddress): boolean {
  return !NOT_PUBLIC.some((text) => isInCidr(parseCidr(text) as Cidr, address));
}

function unfiltered(why: string): Verdict {
  return { is_allowed: true, is_unfiltered: true, reason: `not filtered by Arctic: ${why}` };
}
