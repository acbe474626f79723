/**
 * Answers `access check`. It computes the plan at each end of a connection, and applies the data plane's `decide` to
 * each plan.
 */
import type { AccessVerdict, DeviceEnds } from "@arctic/client/schema";
import { type PeerId, parseAddress } from "@arctic/core";
import {
  Access,
  capabilitiesOf,
  type Followed,
  followConnection,
  type Hop,
  hasPorts,
  parsePorts,
  type Traffic,
} from "@arctic/core/access";
import { formatAddress, type IpAddress } from "@arctic/core/cidr";
import { atThisSite, decide, hostFactsOf, routeTableOf } from "@arctic/dataplane";
import { policySeenBy } from "../../compat/api/old-peers.ts";
import { gatewaysIn, type PlanSource, planFromRegistry } from "../../network/plan-from-registry.ts";
import { gatewayReportOf } from "../../peer/gateway-record.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { isDown } from "../../peer/state-report.ts";
import { Problem } from "../http/problem.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { liveServices } from "../resources/service-records.ts";
import { endOf, isAbsent, isLockedOut, statesAtEnds } from "./device-ends.ts";

export const checkHandlers: Pick<Handlers, "checkAccess"> = {
  checkAccess: async (call) => {
    const peer = call.peer();
    const source = endOf(peer, call.query.source);
    const destination = endOf(peer, call.query.destination);
    const traffic = trafficFrom({ ...call.query, source: source.address, destination: destination.address });
    const devices = await statesAtEnds(call.context, peer, source, destination);
    return reply(withDevices(withExpiries(checkTraffic(peer, traffic), peer, traffic), devices));
  },
};

/** Adds to the reason when the allowing rules expire, or which expired rules have allowed a refused connection. */
function withExpiries(verdict: Followed, { policy }: LocalPeer, traffic: Traffic): Followed {
  const expiring = policy.rules.filter(({ expires_at }) => expires_at !== undefined);
  if (expiring.length === 0) return verdict;
  const inForce = new Set(policy.access.rules.map(({ name }) => name));
  const expired = expiring.filter(({ name }) => !inForce.has(name));
  const names = verdict.is_allowed ? verdict.rules : new Access(policy.access.networks, expired).check(traffic).rules;
  const notes = expiring
    .filter(({ name }) => names.includes(name))
    .map(({ name, expires_at = "" }) => {
      const time = expires_at.replace(/\.\d+Z$/, "Z");
      return verdict.is_allowed
        ? `the rule ${name} expires at ${time}`
        : `the rule ${name} expired at ${time}. To renew it: arctic access update ${name} --expires 30d`;
    });
  return { ...verdict, reason: [verdict.reason, ...notes].join("; ") };
}

/**
 * Adds the devices' states to a verdict. A locked-out device overrides the rules. An absent device does not, but the
 * reason mentions it.
 */
function withDevices(verdict: Followed, devices: DeviceEnds | undefined): AccessVerdict {
  const states = [...new Set([devices?.source ?? [], devices?.destination ?? []].flat())];
  const lockOuts = states.filter(isLockedOut).map(({ text }) => text);
  const absences = states.filter(isAbsent).map(({ text }) => `${verdict.is_allowed ? "but" : "also,"} ${text}`);
  const warnings = verdict.is_allowed && devices?.file_warning ? [`but ${devices.file_warning.text}`] : [];
  if (lockOuts.length === 0)
    return { ...verdict, devices, reason: [verdict.reason, ...absences, ...warnings].join("; ") };
  const reason = `not allowed: ${lockOuts.join("; ")}`;
  return { ...verdict, devices, is_allowed: false, rules: [], services: [], reason };
}

export function checkTraffic(peer: LocalPeer, traffic: Traffic): Followed {
  return followConnection(traffic, topologyOf(peer));
}

/** Returns a function that decides many connections, and computes the plan of each gateway only once. */
export function connectionChecker(peer: LocalPeer): (query: Call<"checkAccess">["query"]) => Followed {
  const topology = topologyOf(peer);
  return (query) => followConnection(trafficFrom(query), topology);
}

function topologyOf(peer: LocalPeer): Parameters<typeof followConnection>[1] {
  const hopById = new Map<PeerId, Hop>();
  const down = peer.otherMembers().filter(isDown);
  return {
    access: peer.policy.access,
    gateways: gatewaysIn(peer.planSource()),
    serviceSources: liveServices(peer).map(({ owner }) => owner as PeerId),
    hopAt: (id) => hopById.get(id) ?? (hopById.set(id, hopAt(peer, id)).get(id) as Hop),
    isDown: (id) => down.some(({ peerId }) => peerId === id),
  };
}

function trafficFrom(query: Call<"checkAccess">["query"]): Traffic {
  const source = parseAddress(query.source);
  const destination = parseAddress(query.destination);
  if (source === undefined || source.family !== destination?.family)
    throw new Problem("INVALID_REQUEST", `${query.source} and ${query.destination} are in different address families`);
  const range = parsePorts(query.port);
  if (range === undefined || (hasPorts(range.protocol) && range.first !== range.last))
    throw new Problem("INVALID_REQUEST", `${query.port} is more than one port: specify one, such as tcp/443`);
  return { source, destination, protocol: range.protocol, port: range.first };
}

function deviceAt({ policy }: LocalPeer, address: IpAddress): string | undefined {
  const text = formatAddress(address);
  return policy.devices.find((device) => device.address === text)?.name;
}

/** Models how a peer decides, from its plan, which is computed from the records, and from its report. */
function hopAt(peer: LocalPeer, id: PeerId): Hop {
  const own = peer.planSource();
  const report = gatewayReportOf(peer, id);
  const self = { standing: peer.node.cluster.standing, provenAddresses: [] };
  const peerView: PlanSource["peerView"] = (one) => (one === own.self ? self : own.peerView(one));
  const { links, needsProxy } = gatewaysIn(own)(id);
  // A gateway that needs the proxy reads no reports, so it does not know the addresses of other gateways.
  const reportOf = needsProxy ? () => ({ links: [], faults: [] }) : own.reportOf;
  const isMember = peerView(id)?.standing === "member";
  const policy = policySeenBy(peer, capabilitiesOf(peer.bodyOf(id)));
  const plan = planFromRegistry({
    ...own,
    self: id,
    policy,
    peerView,
    reportOf,
    isMember,
    members: [],
    resolved: () => [],
  });
  // Without a report, the peer counts as connected to its networks.
  const addresses = [...(links[0]?.addresses ?? []), ...(plan.access?.networks ?? []).map(({ cidr }) => cidr)];
  const host = hostFactsOf(report ?? { links: [{ name: "", is_uplink: false, addresses }] });
  const table = routeTableOf(plan);
  return {
    decide: (traffic, serviceId) => {
      const deviceNames = { from: deviceAt(peer, traffic.source), to: deviceAt(peer, traffic.destination) };
      const flow = { ...traffic, deviceNames };
      return decide(table, serviceId ? { ...flow, from: { serviceId } } : flow, host);
    },
    atItsSite: (address) => atThisSite(table, address),
    isHostAddress: host.isHostAddress,
    isFullyKnown: report ? !report.is_partial : !plan.access && !plan.services.some(({ role }) => role === "exit"),
  };
}
