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
  const more = type === "enrolment" ? { person: String(after.person) } : { public_key: String(after.public_key) };
  return [{ name, address: String(after.address), since: Date.parse(at), ...more }];
}

/** @param changes the newest first */
function rangesIn(changes: readonly Change[]): FormerRange[] {
  const presentNames = new Map<unknown, string>();
  return changes.flatMap(({ name: then, at, before, after }) => {
    const name = presentNames.get(then) ?? then;
    presentNames.set(before?.name, name);
    const kept = cidrsIn(after);
    const ended = cidrsIn(before).filter((text) => !kept.includes(text));
    return ended.flatMap((text) => parseCidr(text) ?? []).map((cidr) => ({ name, cidr, until: Date.parse(at) }));
  });
}

function cidrsIn({ cidr, as = cidr, addresses = [] }: Change["after"] = {}): string[] {
  const hosts = (addresses as string[]).map((address) => `${address}/${address.includes(":") ? 128 : 32}`);
  return as === undefined ? hosts : [String(as)];
}
