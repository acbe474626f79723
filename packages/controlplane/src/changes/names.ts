/** Plans a change set's named servers, forwarded domains and cluster domain. */

import { valueOfDomain, valueOfServer } from "@arctic/client/schema";
import type { Authored, ForwardedDomain, NamedServer, Policy } from "@arctic/core/access";
import { CLUSTER_DOMAIN } from "@arctic/core/internal";
import type { Edit } from "../resources/draft.ts";
import { checkConditions, etagOf } from "./conditions.ts";
import { type Requested, signedPartOf, withTargets } from "./items.ts";
import type { Planned } from "./planned.ts";
import { needsWrite } from "./statements.ts";

export function planServers(policy: Policy, changes: readonly Requested<"server">[]): (Planned & Edit<NamedServer>)[] {
  return withTargets(policy, policy.servers, changes).map(({ change, before }) =>
    planItem(policy, change, before, change.value && valueOfServer(change.value)),
  );
}

export function planDomains(
  policy: Policy,
  changes: readonly Requested<"domain">[],
): (Planned & Edit<ForwardedDomain>)[] {
  return withTargets(policy, policy.domains, changes).map(({ change, before }) =>
    planItem(policy, change, before, change.value && valueOfDomain(change.value)),
  );
}

function planItem<Item extends Authored & { readonly name: string }, Value extends object>(
  policy: Policy,
  change: Requested<"server" | "domain">,
  before: Item | undefined,
  value: Value | null,
): Planned & { before: Item | undefined; after?: Value & { name: string } } {
  if (value === null) return { change, before, facts: {} };
  const { type, name } = change;
  const isWritten = needsWrite({ policy }, `${type}:${name}`, before && signedPartOf(before), value);
  return { change, before, after: { ...value, name }, facts: isWritten ? {} : undefined };
}

export function planClusterDomain(policy: Policy, change: Requested<"cluster_domain">): Planned & Edit<string> {
  const before = policy.clusterDomain;
  checkConditions(change.conditions, etagOf(before), "the cluster domain");
  const isWritten = needsWrite({ policy }, CLUSTER_DOMAIN, { domain: before }, change.value);
  return { change, before, after: change.value.domain, facts: isWritten ? {} : undefined };
}
