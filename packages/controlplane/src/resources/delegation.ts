/** Converts between the delegation and its settings, whose lists are flat so that people can compare them. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { PeerId } from "@arctic/core";
import type { Delegation } from "@arctic/core/access";

export const DELEGATION_SETTINGS = [
  "issuer",
  "client_id",
  "scopes",
  "devices_per_person",
  "lease_seconds",
  "max_age_seconds",
  "range",
  "peer_ids",
  "pages",
  "groups",
];

/** `GROUP`, or `GROUP(CLAIM=VALUE)`. A backslash escapes an equals sign in the claim. */
const MAPPING = /^([^(]+)(?:\((.*?)(?<!\\)=(.*)\))?$/s;

export function settingsOfDelegation({ gateways, groups, range, ...terms }: Delegation): Settings {
  return {
    name: "of sign-in",
    ...terms,
    range: range || undefined,
    peer_ids: gateways.map(({ peer_id }) => peer_id),
    pages: gateways.map(({ url }) => url),
    groups: groups.map(({ group, claim, value }) =>
      claim === undefined ? group : `${group}(${claim.replaceAll("=", "\\=")}=${value})`,
    ),
  };
}

export function delegationFrom({ name: _, peer_ids, pages, groups, ...terms }: Settings): Delegation {
  const gateways = (peer_ids as PeerId[]).map((peer_id, at) => ({ peer_id, url: (pages as string[])[at] ?? "" }));
  const mappings = (groups as string[]).map((text) => {
    const [, group = text, claim, value] = MAPPING.exec(text) ?? [];
    return claim === undefined ? { group } : { group, claim: claim.replaceAll("\\=", "="), value };
  });
  return { ...(terms as Omit<Delegation, "gateways" | "groups">), gateways, groups: mappings };
}
