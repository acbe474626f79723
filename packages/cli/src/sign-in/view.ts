/** Displays the delegation and the people who sign in. */
import type { Delegation, Peer, Person } from "@arctic/client";
import { agoText } from "@arctic/client/portable";
import { table } from "../view/table.ts";

export const NO_DELEGATION = "Nobody can sign in. To let people enrol their own devices: arctic sign-in setup --help";

/** The start of a person's id, which also ends the names of that person's devices. */
const TAG_LENGTH = 8;

export function gatewayName(id: string, peers: readonly Peer[]): string {
  return peers.find((peer) => peer.id === id)?.name || id;
}

export function termsFields(delegation: Delegation): [string, string][] {
  const groups = delegation.groups.map(({ group, claim, value }) =>
    claim === undefined ? `${group}, for everybody who signs in` : `${group}, if the claim ${claim} has ${value}`,
  );
  return [
    ["issuer", delegation.issuer],
    ["client id", delegation.client_id],
    ["scopes", delegation.scopes.join(",")],
    ...groups.map((text): [string, string] => ["group", text]),
    ["devices per person", String(delegation.devices_per_person)],
    ["a lease lasts", secondsText(delegation.lease_seconds)],
    ["a sign-in lasts", delegation.max_age_seconds ? secondsText(delegation.max_age_seconds) : "without a limit"],
    ["range", delegation.range],
  ];
}

function secondsText(seconds: number): string {
  const units = Object.entries({ d: 86_400, h: 3600, m: 60 });
  const [unit, size] = units.find(([, size]) => seconds % size === 0) ?? ["s", 1];
  return `${seconds / size}${unit}`;
}

/** Such as `Anna Berg (3f9a1c07)`. */
export function personText({ id, name }: Pick<Person, "id" | "name">): string {
  return name === "" ? id : `${name} (${id.slice(0, TAG_LENGTH)})`;
}

export function peopleTable(people: readonly Person[], peers: readonly Peer[], now: number): string {
  return table<Person>(
    [
      { head: "name", cell: ({ name }) => name || "?" },
      { head: "id", cell: ({ id }) => id.slice(0, TAG_LENGTH) },
      { head: "lease", cell: (person) => leaseText(person, now) },
      { head: "groups", cell: ({ leases }) => [...new Set(leases.flatMap(({ groups }) => groups))].join(",") },
      { head: "gateway", cell: ({ leases }) => leases.map(({ peer_id }) => gatewayName(peer_id, peers)).join(",") },
      { head: "devices", cell: ({ devices }) => devices.join(",") },
      { head: "selector", cell: ({ selector = "" }) => selector },
      { head: "description", cell: ({ block }) => block?.description ?? "" },
    ],
    people,
  );
}

function leaseText({ leases, block }: Person, now: number): string {
  if (block !== undefined) return `blocked by ${block.changed_by_name ?? block.changed_by}`;
  const texts = leases.map(({ is_active, ends_at }) =>
    is_active ? `until ${ends_at.replace(/\.\d+Z$/, "Z")}` : `ended ${agoText(ends_at, now)}`,
  );
  return [...new Set(texts)].join(", ");
}
