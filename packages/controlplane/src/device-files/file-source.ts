/** Collects what the files of devices follow from, for the present policy or for the policy after a change. */

import type { PeerId } from "@arctic/core";
import type { AnyDevice, Delegation, DeviceSettings, Failover, ForwardedDomain } from "@arctic/core/access";
import { type Access, failoverOf } from "@arctic/core/access";
import { memoized } from "@arctic/core/internal/base";
import { getsResolver, type ResolverPolicy } from "../names/resolver-users.ts";
import { announcedKeysOf, deviceServiceOf } from "../records/device-service.ts";
import { gatewayReportOf } from "../records/gateway-record.ts";
import { parseHostPort } from "../records/host-port.ts";
import type { RecordView } from "../records/view.ts";
import { type DeviceGateway, type FileSource, hostOf, isPrivateHost } from "./fresh-file.ts";

interface PolicyView {
  readonly access: Access;
  readonly allDevices: readonly AnyDevice[];
  readonly deviceDefaults: DeviceSettings;
  readonly delegation: Delegation | undefined;
  readonly clusterDomain: string;
  readonly domains: readonly ForwardedDomain[];
  readonly failovers: readonly Failover[];
}

export function fileSourceOf(peer: RecordView, policy: PolicyView, range: string | undefined): FileSource {
  const { access, allDevices, deviceDefaults, domains } = policy;
  const issuedFileOf: ResolverPolicy["issuedFileOf"] = (device) => peer.policy.issuedFileOf(device);
  const withFiles = { access, allDevices, deviceDefaults, domains, issuedFileOf };
  const lacksDns = memoized((id: PeerId) => gatewayReportOf(peer, id)?.lacks_dns);
  return {
    access: policy.access,
    devices: policy.allDevices,
    defaults: policy.deviceDefaults,
    range,
    enrolledRange: policy.delegation?.range,
    gatewayOf: memoized((id: PeerId) => gatewayOf(peer, policy, id)),
    resolverDomainOf: (device) =>
      getsResolver(withFiles, device, lacksDns(device.peer_id)) ? policy.clusterDomain : undefined,
  };
}

function gatewayOf(peer: RecordView, policy: PolicyView, id: PeerId): DeviceGateway | undefined {
  const body = peer.bodyOf(id);
  const service = deviceServiceOf(body);
  const hosts = announcedHostsOf(peer, id);
  if (body === undefined || service === undefined || hosts.length === 0) return undefined;
  const uplinkAddresses = gatewayReportOf(peer, id)?.port_forwards ?? [];
  const failover = failoverOf(policy.failovers, id);
  const keepsKey = failover?.public_key === failoverOf(peer.policy.failovers, id)?.public_key;
  const newKey = keepsKey ? undefined : (failover?.public_key ?? announcedKeysOf(body)?.own_key);
  const hasFailover = (failover?.peer_ids.length ?? 0) > 1;
  return {
    name: body.name,
    publicKey: newKey ?? service.public_key,
    port: service.port,
    hosts: withPageHost(hosts, policy.delegation?.gateways.find(({ peer_id }) => peer_id === id)?.url),
    uplinkAddresses,
    hasFailover,
    isBesideDefault: !(failover?.peer_ids ?? [id]).some((one) => gatewaysAtDefault(peer, policy).includes(one)),
  };
}

function announcedHostsOf(peer: RecordView, id: PeerId): string[] {
  return peer.bodyOf(id)?.addresses.flatMap((text) => parseHostPort(text)?.host ?? []) ?? [];
}

/**
 * Returns the gateways to which the default endpoint leads: those that announce its host, or else those whose page has
 * that host, or else those whose signed devices use it, or else the first gateway with a page.
 */
function gatewaysAtDefault(peer: RecordView, { deviceDefaults, delegation, allDevices }: PolicyView): PeerId[] {
  if (deviceDefaults.endpoint === undefined || delegation === undefined) return [];
  const host = hostOf(deviceDefaults.endpoint);
  const members = [peer.identity, ...peer.otherAgents()].map(({ peerId }) => peerId);
  const { gateways } = delegation;
  const candidates = [
    members.filter((id) => announcedHostsOf(peer, id).some((one) => one.toLowerCase() === host)),
    gateways.filter(({ url }) => pageHostOf(url) === host).map(({ peer_id }) => peer_id),
    allDevices
      .filter(({ person, endpoint }) => person === undefined && endpoint === undefined)
      .map(({ peer_id }) => peer_id),
    gateways.slice(0, 1).map(({ peer_id }) => peer_id),
  ];
  return candidates.find((ids) => ids.length > 0) ?? [];
}

function pageHostOf(url: string): string | undefined {
  return URL.parse(url)?.hostname.replace(/^\[|\]$/g, "");
}

/** A gateway behind a router announces only private addresses, but the address of its sign-in page leads to it. */
function withPageHost(announced: readonly string[], pageUrl = ""): string[] {
  const host = pageHostOf(pageUrl);
  const isBetter = host !== undefined && !isPrivateHost(host) && announced.every(isPrivateHost);
  return [...announced, ...(isBetter ? [host] : [])];
}
