/** The client's methods for named servers, forwarded domains and the cluster domain. */

import { withoutReadOnlyFields } from "./http/read-only-fields.ts";
import type { Parts } from "./http/session.ts";
import { allPages } from "./pages.ts";
import { policyChangeSchema } from "./schema/change-set.ts";
import { type DnsName, type Domain, type DomainInput, dnsName, type Server, type ServerInput } from "./schema/names.ts";
import { OPERATIONS, type OperationName, type QueryOf, type ReplyOf } from "./schema/operations.ts";
import { statementsOf } from "./signing/change-set.ts";
import type { SigningFacts, Statement } from "./signing/statements.ts";

export type Call = <N extends OperationName>(name: N, parts?: Parts) => Promise<ReplyOf<N>>;
export type Signed = <N extends OperationName>(
  name: N,
  parts: Parts,
  statements: (facts: SigningFacts) => Statement[],
) => Promise<ReplyOf<N>>;

/** A page of servers with long descriptions has to fit into a relayed response. */
const PAGE = { limit: 500 } as const;

/** The agent asks for a signature only after it has accepted the request, so the change is valid by then. */
export function statementsFor(change: object): (facts: SigningFacts) => Statement[] {
  return (facts) => statementsOf(policyChangeSchema.parse(change), facts);
}

/** Returns the items in this field of all pages of a list. */
export function allItems<N extends OperationName, Field extends keyof ReplyOf<N>>(
  call: Call,
  name: N,
  field: Field,
  query: object = {},
): Promise<ReplyOf<N>[Field]> {
  const read = (page: object) => call(name, { query: { ...query, ...page } }) as Promise<never>;
  return allPages(read, (page) => page[field]) as Promise<ReplyOf<N>[Field]>;
}

export function nameMethods(call: Call, signed: Signed) {
  const put = <N extends "putServer" | "putDomain">(operation: N, type: string, name: string, input: object) => {
    const body = withoutReadOnlyFields(OPERATIONS[operation], input, dnsName.safeParse(name).data);
    return signed(operation, { params: { name }, body }, statementsFor({ type, name, value: body }));
  };

  return {
    listNames: (query: QueryOf<"listNames"> = {}) => call("listNames", { query }),
    /** All pages of `listNames`. */
    allNames: (): Promise<DnsName[]> => allItems(call, "listNames", "names", PAGE),

    listServers: (query: QueryOf<"listServers"> = {}) => call("listServers", { query }),
    /** All pages of `listServers`. */
    allServers: (): Promise<Server[]> => allItems(call, "listServers", "servers", PAGE),
    getServer: (name: string) => call("getServer", { params: { name } }),
    /** Creates or replaces a named server. `name` is without the cluster domain. Rules follow the new addresses. */
    putServer: (name: string, server: ServerInput) => put("putServer", "server", name, server),
    deleteServer: (name: string) =>
      signed("deleteServer", { params: { name } }, statementsFor({ type: "server", name, value: null })),

    listDomains: (query: QueryOf<"listDomains"> = {}) => call("listDomains", { query }),
    /** All pages of `listDomains`. */
    allDomains: (): Promise<Domain[]> => allItems(call, "listDomains", "domains", PAGE),
    getDomain: (name: string) => call("getDomain", { params: { name } }),
    /** Makes every gateway forward a domain. This allows DNS from the gateways to the domain's servers. */
    putDomain: (name: string, domain: DomainInput) => put("putDomain", "domain", name, domain),
    deleteDomain: (name: string) =>
      signed("deleteDomain", { params: { name } }, statementsFor({ type: "domain", name, value: null })),

    getClusterDomain: () => call("getClusterDomain"),
    /** Sets the DNS domain of servers, devices and gateways. Names under the former domain stop resolving. */
    putClusterDomain: (domain: string) =>
      signed("putClusterDomain", { body: { domain } }, statementsFor({ type: "cluster_domain", value: { domain } })),
  };
}
