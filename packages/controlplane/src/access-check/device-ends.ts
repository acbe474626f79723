/** Finds the devices at the ends of a connection that `access check` or `trace` is asked about. */

import type { DeviceEnds, DeviceState } from "@arctic/client/schema";
import { parseAddress } from "@arctic/core";
import { type AnyDevice, type Device, lansBehind } from "@arctic/core/access";
import { isInCidr, parseCidr } from "@arctic/core/cidr";
import { knownDevicesOf } from "../devices/enrolled.ts";
import { bodyOf, liveServices } from "../records/live-services.ts";
import type { RecordView } from "../records/view.ts";

/** One end of a connection. `device` is present if the address is a device's, or lies in the LAN behind one. */
export interface ConnectionEnd {
  readonly address: string;
  readonly device: AnyDevice | undefined;
}

/** Returns the end at an IP address, which is written as rules see it. */
export function endAt(peer: RecordView, text: string): ConnectionEnd {
  const { policy } = peer;
  const address = parseAddress(text);
  if (address === undefined) return { address: text, device: undefined };
  const site = policy.access.networks.find(({ isInternet, addresses }) => !isInternet && isInCidr(addresses, address));
  if (site !== undefined) return { address: text, device: policy.allDevices.find(({ name }) => name === site.device) };
  // Ignore a device's LAN if a service routes the address: it may have replaced a device that is no longer in force.
  const isServed = liveServices(peer)
    .flatMap((record) => bodyOf(record).routes)
    .some(({ source_cidr, dest_cidr }) => isInside(text, source_cidr) || isInside(text, dest_cidr));
  const device = knownDevicesOf(peer).find(
    (one) => one.address === text || (!isServed && lansBehind(one).some((lan) => isInside(text, lan))),
  );
  return { address: text, device };
}

export function missingRoute({ policy }: RecordView, device: Device, destination: string): DeviceEnds["file_warning"] {
  const routes = policy.issuedFileOf(device)?.routes;
  if (routes === undefined || routes.some((route) => isInside(destination, route))) return undefined;
  const { name } = device;
  const text = `the file that ${name} was given has no route to ${destination}: compare it with arctic devices get ${name}`;
  return { code: "route_missing", facts: { device: name, destination }, text };
}

function isInside(address: string, cidr = ""): boolean {
  const parsed = parseAddress(address);
  const network = parseCidr(cidr);
  return parsed !== undefined && network !== undefined && isInCidr(network, parsed);
}

/** Whether the gateway refuses the device regardless of the rules. */
export const isLockedOut = ({ code }: DeviceState): boolean => code === "expired" || code === "in_conflict";

/** Whether the device is admitted, but has no session with its gateway. */
export const isAbsent = ({ code }: DeviceState): boolean =>
  code === "never_connected" || code === "not_seen" || code === "disconnected";

/** Whether the lease of an enrolled device's person has ended. */
export const isLapsed = ({ person }: DeviceState): boolean => person?.has_lease === false;
