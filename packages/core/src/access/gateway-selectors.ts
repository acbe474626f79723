/**
 * Binds a rule's `NAME.gateway` to a host. Renaming a peer needs no right to change access, so a name must not decide which
 * host a rule opens. A rule's record therefore names the peer's id. A record with a name stands
 * for the host that had this name when the rule was signed.
 */
import type { Millis } from "../base/time.ts";
import type { PeerId } from "../identity/id.ts";
import { type GatewayHost, gatewayNamedBy, gatewaySelector } from "./names.ts";
import { isName } from "./values.ts";

const FORMER_SUFFIX = "_former";

/** Returns the selector that names a gateway by its id. */
export function selectorOfPeer(peer: PeerId): string {
  return gatewaySelector(peer.toLowerCase());
}

/** Returns the selector that a rule shows if its host is gone, and another host has taken the name. It selects nothing. */
export function selectorOfFormer(name: string): string {
  return gatewaySelector(`${name}${FORMER_SUFFIX}`);
}

export function isSelectorOfPeer(selector: string): boolean {
  return /^peer_[0-9a-z]{26,}$/.test(gatewayNamedBy(selector) ?? "");
}

/** Returns the host that a selector names now. Of two hosts with one name, the first has it. */
export function hostSelectedBy(selector: string, hosts: readonly GatewayHost[]): GatewayHost | undefined {
  if (isSelectorOfPeer(selector)) return hosts.find(({ peer_id }) => selectorOfPeer(peer_id) === selector);
  const name = gatewayNamedBy(selector);
  return name?.endsWith(FORMER_SUFFIX) ? undefined : hosts.find((host) => host.name === name);
}

/** Returns the selector that names the same host now as a record's selector did when it was signed. */
export function presentSelector(selector: string, signedAt: Millis, hosts: readonly GatewayHost[]): string {
  const name = gatewayNamedBy(selector);
  if (name === undefined) return selector;
  const asTheyWere = hosts.map((host) => ({
    ...host,
    name: host.former_names?.find(({ until }) => until > signedAt)?.name ?? host.name,
  }));
  const meant = hostSelectedBy(selector, asTheyWere);
  const host = hosts.find(({ peer_id }) => peer_id === meant?.peer_id);
  if (host === undefined) return hostSelectedBy(selector, hosts) === undefined ? selector : selectorOfFormer(name);
  const byName = gatewaySelector(host.name);
  return isName(byName) && hostSelectedBy(byName, hosts) === host ? byName : selectorOfPeer(host.peer_id);
}
