import type { DnsName, Domain, Server } from "@arctic/client";
import type { ForwardedDomain } from "@arctic/core/access";
import { answersItself } from "@arctic/core/internal";
import type { Paint } from "../view/color.ts";
import { table } from "../view/table.ts";

/** Describes a server, for example `wiki.arctic.internal is 10.1.0.10`. */
export function serverText({ full_name, addresses, aliases = [] }: Server): string {
  return `${full_name}${aliases.length > 0 ? ` (also ${aliases.join(", ")})` : ""} is ${addresses.join(", ")}`;
}

/** Describes where a domain is forwarded, for example `to 10.1.0.5, with the reverse zones`. */
export function forwardingText({ to, reverse }: Pick<ForwardedDomain, "to" | "reverse">): string {
  if (answersItself({ to })) return "to the cluster's own names";
  return `to ${to.join(",")}${reverse ? ", with the reverse zones" : ""}`;
}

/** Lists servers and domains first, because operators have chosen them. */
export function namesTable(names: readonly DnsName[], domains: readonly Domain[], paint: Paint): string {
  const rows = names.flatMap(({ full_name, addresses, aliases = [], ...rest }) =>
    [full_name, ...aliases].map((name) => ({ ...rest, name, answer: addresses.join(",") })),
  );
  const forwarded = domains.map((domain) => ({
    ...domain,
    type: "domain",
    answer: `forwarded ${forwardingText(domain)}`,
  }));
  const ofType = (type: string) => rows.filter((row) => row.type === type);
  const all = [...ofType("server"), ...forwarded, ...ofType("gateway"), ...ofType("device")];
  return table<(typeof all)[number]>(
    [
      { head: "name", cell: ({ name }) => name },
      { head: "type", cell: ({ type }) => type },
      { head: "addresses", cell: ({ answer }) => answer },
      { head: "person", cell: (row) => ("person" in row && row.person) || "" },
      { head: "description", cell: ({ description = "" }) => description },
      { head: "problem", cell: ({ problem = "" }) => problem },
    ],
    all,
    paint,
  );
}
