/** Reads from the history which addresses devices, networks and servers had, so that a search finds their earlier flows. */
import type { Change } from "@arctic/client/schema";
import { parseCidr } from "@arctic/core/cidr";
import type { HistoryStore } from "../../storage/history/history-store.ts";
import type { DeviceAddress, FormerRange, PastAddresses } from "./address-book.ts";

const MAX_CHANGES = 5_000;

/** Returns nothing if the history cannot be read. */
export function pastAddressesIn(history: HistoryStore): PastAddresses {
  const latest = (...types: string[]): Change[] =>
    history.read(types, undefined, MAX_CHANGES).map(({ change }) => change);
  try {
    return { devices: latest("enrolment", "device").flatMap(holderIn), ranges: rangesIn(latest("network", "server")) };
  } catch {
    return { devices: [], ranges: [] };
  }
}

function holderIn({ type, name, at, after }: Change): DeviceAddress[] {
  if (after === undefined) return [];
  const more =
    type === "enrolment"
      ? { person: String(after.person) }
      : { public_key: String(after.public_key), groups: groupsIn(after) };
  return [{ name, address: String(after.address), since: Date.parse(at), ...more }];
}

/** @param changes the newest first */
function rangesIn(changes: readonly Change[]): FormerRange[] {
  const presentNames = new Map<unknown, string>();
  return changes.flatMap(({ name: then, at, before, after }) => {
    const name = presentNames.get(then) ?? then;
    presentNames.set(before?.name, name);
    const until = Date.parse(at);
    const kept = cidrsIn(after);
    const real = parseCidr(String(before?.cidr));
    const lan = real && { real, peer_ids: before?.peer_ids as string[] };
    const leftGroups = groupsIn(before).filter((group) => !groupsIn(after).includes(group));
    return cidrsIn(before).flatMap((text): FormerRange[] => {
      const cidr = parseCidr(text);
      if (cidr === undefined) return [];
      const ofGroups = leftGroups.map((group) => ({ name: group, cidr, until }));
      const hasMoved = !kept.includes(text) || before?.cidr !== after?.cidr;
      return hasMoved ? [{ name, cidr, until, ...(lan && { lan }) }, ...ofGroups] : ofGroups;
    });
  });
}

const groupsIn = ({ groups = [] }: Change["after"] = {}): string[] => groups as string[];

function cidrsIn({ cidr, as = cidr, addresses = [] }: Change["after"] = {}): string[] {
  const hosts = (addresses as string[]).map((address) => `${address}/${address.includes(":") ? 128 : 32}`);
  return as === undefined ? hosts : [String(as)];
}
