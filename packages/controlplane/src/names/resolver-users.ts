/** Decides who uses the gateways' resolvers. Pure. */

import type { PeerId } from "@arctic/core";
import {
  DEVICE_RESOLVER_ADDRESS,
  type Device,
  type ForwardedDomain,
  lansBehind,
  type Policy,
} from "@arctic/core/access";

export interface ResolverPolicy
  extends Pick<Policy, "access">,
    Partial<Pick<Policy, "deviceDefaults" | "issuedFileOf">> {
  readonly devices?: readonly Device[];
  readonly allDevices?: readonly Device[];
  readonly domains?: readonly ForwardedDomain[];
}

/** Whether the cluster has a named server or a forwarded domain. */
export function hasNames({ access, domains = [] }: ResolverPolicy): boolean {
  return access.servers.length > 0 || domains.length > 0;
}

/**
 * Whether a device's fresh file names its gateway's resolver, unless a setting names another. It does so before the first
 * name, so that this name outdates no file. Exceptions are a router, a cluster whose files have no resolver, and a gateway that
 * would take the device's public names away.
 */
export function getsResolver(policy: ResolverPolicy, device: Device, gatewayLacksDns = false): boolean {
  if (hasNames(policy) || hasResolverInFile(policy, device) || isResolverAmong(dnsSetFor(policy, device))) return true;
  return !gatewayLacksDns && lansBehind(device).length === 0 && !summaryOf(policy).hasFilesWithoutResolver;
}

/** Whether a device of this gateway would resolve nothing without the gateway's resolver. */
export function servesDevicesNames(policy: ResolverPolicy, gateway: PeerId): boolean {
  const summary = summaryOf(policy);
  if (summary.gateways === undefined) {
    const users = devicesOf(policy).filter((device) => {
      const dns = dnsSetFor(policy, device);
      return (
        hasResolverInFile(policy, device) || (dns === undefined ? getsResolver(policy, device) : isResolverAmong(dns))
      );
    });
    const names = new Set(users.map(({ name }) => name));
    const networks = policy.access.networks.filter(({ device }) => device !== undefined && names.has(device));
    summary.gateways = new Set(networks.flatMap(({ peer_ids }) => peer_ids));
  }
  return summary.gateways.has(gateway);
}

interface Summary {
  readonly hasFilesWithoutResolver: boolean;
  gateways?: ReadonlySet<PeerId>;
}

/** The agent computes its plan every second, and a cluster may have thousands of devices. */
const summaryByPolicy = new WeakMap<ResolverPolicy, Summary>();

function summaryOf(policy: ResolverPolicy): Summary {
  const lacksResolver = (device: Device): boolean =>
    dnsSetFor(policy, device) === undefined &&
    lansBehind(device).length === 0 &&
    policy.issuedFileOf?.(device)?.dns.length === 0;
  const summary = summaryByPolicy.get(policy) ?? { hasFilesWithoutResolver: devicesOf(policy).some(lacksResolver) };
  summaryByPolicy.set(policy, summary);
  return summary;
}

const devicesOf = ({ allDevices, devices = [] }: ResolverPolicy): readonly Device[] => allDevices ?? devices;

const dnsSetFor = ({ deviceDefaults }: ResolverPolicy, { dns }: Device) => dns ?? deviceDefaults?.dns;

const isResolverAmong = (dns: readonly string[] = []): boolean => dns.includes(DEVICE_RESOLVER_ADDRESS);

const hasResolverInFile = (policy: ResolverPolicy, device: Device): boolean =>
  isResolverAmong(policy.issuedFileOf?.(device)?.dns);
