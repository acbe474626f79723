/** Keeps a device from inheriting a rule that names the address of an earlier device. */

import { type Device, deviceVersionsIn, selectorsInside } from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem } from "../http/problem.ts";

/** The single IPv4 addresses that rules name. */
export function addressesInRules({ policy }: LocalPeer): string[] {
  const selectors = policy.rules.flatMap(({ from, to }) => [...from, ...to]);
  return selectors.flatMap((selector) => /^([\d.]+)\/32$/.exec(selector)?.[1] ?? []);
}

/** Throws Problem if a rule names an address that is new to the device. A device may return to its own earlier address. */
export function checkInheritedRules(peer: LocalPeer, device: Device, before: Device | undefined): void {
  const ownVersions = deviceVersionsIn(peer.node.registry.live("policy")).filter(
    ({ name, public_key }) => name === device.name && [device.public_key, before?.public_key].includes(public_key),
  );
  for (const rule of peer.policy.rules) {
    const own = ownVersions.flatMap((version) => selectorsInside(version, rule));
    const inherited = selectorsInside(device, rule).find((selector) => !own.includes(selector));
    if (inherited !== undefined)
      throw new Problem(
        "CONFLICT",
        `the device ${device.name} would inherit the rule ${rule.name}, which refers to ${inherited}: choose another address, or first change or delete that rule`,
      );
  }
}
