/** The WireGuard files of devices: their content and their state. */
import type { DeviceTunnel, FileStatus } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import { type Device, deviceIpv6Address, endOfDevice, type Traffic } from "@arctic/core/access";
import { formatCidr } from "@arctic/core/cidr";
import { memoized } from "@arctic/core/internal/base";
import { checkTraffic } from "../access-check/topology.ts";
import { liveTerms, namedIn } from "../records/service-openings.ts";
import type { RecordView } from "../records/view.ts";
import { fileSourceOf } from "./file-source.ts";
import { type FreshFile, freshFilesOf } from "./fresh-file.ts";
import { outdatedReasons, revisionOf } from "./outdated.ts";
import { reachesOf } from "./reaches.ts";
import { fileWarnings } from "./warnings.ts";

/** Computes files for one request. A device has no file and no status if its gateway serves no devices. */
export interface DeviceFiles {
  isServedAt(gateway: PeerId): boolean;
  tunnelOf(device: Device): DeviceTunnel | undefined;
  /** An expired device has no status either, because no rule applies to it. */
  statusOf(device: Device): FileStatus | undefined;
}

export function deviceFilesOf(peer: RecordView, range: string | undefined, now: number): DeviceFiles {
  const { policy } = peer;
  const source = fileSourceOf(peer, policy, range);
  const freshFileOf = freshFilesOf(source);
  const revisionOfFile = memoized(revisionOf);
  // Following a connection computes the plans of its gateways, so do it once for each gateway and resolver.
  const isCarried = memoized(
    (_: PeerId, traffic: Traffic) => checkTraffic(peer, traffic).is_allowed,
    (gateway, { destination }) => `${gateway} ${destination.value}`,
  );
  const warningsOf = memoized((file: FreshFile, device: Device) =>
    fileWarnings(source, device, file, (traffic) => isCarried(device.peer_id, traffic)),
  );

  return {
    isServedAt: (gateway) => source.gatewayOf(gateway) !== undefined,
    tunnelOf: (device) => {
      const file = freshFileOf(device);
      const services = liveTerms(peer);
      return file && { ...tunnelFrom(file, device), reaches: reachesOf(device.name, namedIn(policy), services) };
    },
    statusOf: (device) => {
      const file = endOfDevice(device) > now ? freshFileOf(device) : undefined;
      if (file === undefined) return undefined;
      const issued = policy.issuedFileOf(device);
      const reasons = issued === undefined ? [] : outdatedReasons(issued, file, device.address);
      return {
        state: issued === undefined ? "unrecorded" : reasons.length > 0 ? "outdated" : "current",
        issued_at: issued?.changed_at,
        reasons,
        warnings: warningsOf(file, device),
        revision: `${revisionOfFile(file)}-${device.address}`,
      };
    },
  };
}

function tunnelFrom(file: FreshFile, { address }: Device): Omit<DeviceTunnel, "reaches"> {
  return {
    gateway_key: file.gateway.publicKey,
    endpoint: file.endpoint,
    // A full tunnel also routes IPv6, which Arctic does not carry, so that IPv6 cannot bypass the tunnel. Some systems
    // ignore that route unless the interface has an IPv6 address.
    routes: [...file.routes.map(formatCidr), ...(file.isFullTunnel ? ["::/0"] : [])],
    ipv6_address: file.isFullTunnel ? deviceIpv6Address(address) : undefined,
    dns: [...file.dns],
    search_domains: [...file.searchDomains],
    mtu: file.mtu,
  };
}
