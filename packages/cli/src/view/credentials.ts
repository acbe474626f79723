import { type Credential, ROLES } from "@arctic/client";
import { revocationText } from "./peers.ts";
import { table } from "./table.ts";

export function credentialsTable(credentials: readonly Credential[]): string {
  return table(
    [
      { head: "client", cell: (client) => (client.is_current ? `${client.client_id} *` : client.client_id) },
      { head: "name", cell: (client) => client.name ?? "" },
      { head: "role", cell: (client) => roleOf(client.scopes) },
      { head: "scopes", cell: (client) => scopesText(client.scopes) },
      { head: "shared", cell: (client) => (client.is_shared ? "yes" : "no") },
      { head: "created by", cell: (client) => client.created_by ?? "-" },
      { head: "created", cell: (client) => client.created_at },
      { head: "revoked", cell: (client) => revocationText(client) ?? "" },
    ],
    credentials,
  );
}

/** The short names of the scopes, as `--scopes` accepts them. */
export function scopesText(scopes: readonly string[]): string {
  return shortNames(scopes).join(",");
}

/** Returns the role that has exactly these scopes, or an empty string if there is none. */
export function roleOf(scopes: readonly string[]): string {
  const held = shortNames(scopes).sort().join();
  return Object.entries(ROLES).find(([, own]) => own.toSorted().join() === held)?.[0] ?? "";
}

function shortNames(scopes: readonly string[]): string[] {
  return scopes.map((scope) => scope.slice(scope.lastIndexOf(":") + 1));
}
