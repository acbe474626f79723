import type { PeerId } from "@arctic/core";
import { Access, type Followed, followConnection, type Hop, type Traffic } from "@arctic/core/access";
import { formatAddress, type IpAddress } from "@arctic/core/cidr";
import { atThisSite, decide, hostFactsOf, routeTableOf } from "@arctic/dataplane/internal/plan";
import { gatewaysIn, planFromRegistry } from "../host-plan/plan-from-registry.ts";
import { forwardingRules } from "../names/forwarding.ts";
import { gatewayReportOf } from "../records/gateway-record.ts";
import { liveServices } from "../records/live-services.ts";
import { isDown } from "../records/state-report.ts";
import type { PlanSource, RecordView } from "../records/view.ts";

export function checkTraffic(peer: RecordView, traffic: Traffic): Followed {
  return followConnection(traffic, topologyOf(peer));
}

/** @param samples a suggested rule names the hosts that these stand for */
export function topologyOf(
  peer: RecordView,
  samples: readonly { readonly address: string; readonly selector?: string | undefined }[] = [],
): Parameters<typeof followConnection>[1] {
  const selectorBySample = new Map(samples.map(({ address, selector }) => [address, selector]));
  const nameOf = (address: IpAddress) => nameAt(peer, address) ?? selectorBySample.get(formatAddress(address));
  const hopById = new Map<PeerId, Hop>();
  const down = peer.otherMembers().filter(isDown);
  const { access, domains } = peer.policy;
  const gateways = gatewaysIn(peer.planSource());
  let forwarding: Access | undefined;
  return {
    self: peer.identity.peerId,
    access,
    gateways,
    domainsAllowing: (traffic) => {
      if (domains.length === 0) return [];
      forwarding ??= new Access(access.networks, forwardingRules(access, domains, gateways));
      return forwarding.check(traffic).rules;
    },
    serviceSources: liveServices(peer).map(({ owner }) => owner as PeerId),
    hopAt: (id) => hopById.get(id) ?? (hopById.set(id, hopAt(peer, id, nameOf)).get(id) as Hop),
    isDown: (id) => down.some(({ peerId }) => peerId === id),
  };
}

/** Returns the name that a rule can use for exactly this address. */
function nameAt({ policy }: RecordView, address: IpAddress): string | undefined {
  const text = formatAddress(address);
  const device = policy.allDevices.find((one) => one.address === text);
  return (device ?? policy.access.servers.find(({ addresses }) => addresses.join() === text))?.name;
}

/** Models how a peer decides, from its plan, which is computed from the records, and from its report. */
function hopAt(peer: RecordView, id: PeerId, nameOf: (address: IpAddress) => string | undefined): Hop {
  const own = peer.planSource();
  const report = gatewayReportOf(peer, id);
  const self = { standing: peer.node.cluster.standing, provenAddresses: [] };
  const peerView: PlanSource["peerView"] = (one) => (one === own.self ? self : own.peerView(one));
  const { links } = gatewaysIn(own)(id);
  const isMember = peerView(id)?.standing === "member";
  const plan = planFromRegistry({
    ...own,
    self: id,
    resolver: id === own.self ? own.resolver : undefined,
    peerView,
    isMember,
    isRestored: id === own.self && own.isRestored === true,
    members: [],
    resolved: () => [],
  });
  // Without a report, the peer counts as connected to its networks.
  const addresses = [...(links[0]?.addresses ?? []), ...(plan.access?.networks ?? []).map(({ cidr }) => cidr)];
  const host = hostFactsOf(report ?? { links: [{ name: "", is_uplink: false, addresses }] });
  const table = routeTableOf(plan);
  return {
    decide: (traffic, serviceId) => {
      const deviceNames = { from: nameOf(traffic.source), to: nameOf(traffic.destination) };
      const flow = { ...traffic, deviceNames };
      return decide(table, serviceId ? { ...flow, from: { serviceId } } : flow, host);
    },
    atItsSite: (address) => atThisSite(table, address),
    isHostAddress: host.isHostAddress,
    isFullyKnown: report ? !report.is_partial : !plan.access && !plan.services.some(({ role }) => role === "exit"),
  };
}
