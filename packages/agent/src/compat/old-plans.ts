/** Serves programs of 0.3 to 0.6 that call the functions which the planner has replaced. */

import type { Settings } from "@arctic/client/portable";
import type { ClusterDomain, Device, Network, Rule } from "@arctic/client/schema";
import type { Configuration } from "@arctic/controlplane";
import { apply, type ClusterView, effects, type Step, subjectsIn, withMembers } from "@arctic/controlplane";
import type {
  AccessDifference,
  ForwardedDomain,
  NamedServer,
  Network as NetworkValue,
  Rule as RuleValue,
} from "@arctic/core/access";

/** A change to one network, rule, server or domain. An item that is replaced without a new value is deleted. */
interface Edit {
  readonly replacedNetwork?: string | undefined;
  readonly network?: NetworkValue | undefined;
  readonly replacedRule?: string | undefined;
  readonly rule?: RuleValue | undefined;
  readonly replacedServer?: string | undefined;
  readonly server?: NamedServer | undefined;
  readonly replacedDomain?: string | undefined;
  readonly domain?: ForwardedDomain | undefined;
  /** Present if the delegation changes: its groups afterwards. */
  readonly delegatedGroups?: readonly string[] | undefined;
}

export interface Preview extends AccessDifference {
  /** A sentence for each rule that would lose its effect. */
  readonly broken: readonly string[];
}

interface AccessLists {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices?: readonly Device[] | undefined;
  readonly servers?: readonly NamedServer[] | undefined;
  readonly domains?: readonly ForwardedDomain[] | undefined;
  readonly delegatedGroups?: readonly string[] | undefined;
}

/** Returns the connections that a change would open or close, and the rules that it would break. A rename has no effect. */
export function previewOf(now: AccessLists, edit: Edit): Preview {
  const isInForce = ({ is_expired }: Device | Rule) => is_expired !== true;
  const subjects = subjectsIn({ ...now, devices: now.devices?.filter(isInForce), rules: now.rules.filter(isInForce) });
  const before = { subjects, delegatedGroups: now.delegatedGroups };
  const stepOf = (type: string, replaced: string | undefined, item: object | undefined): Step => ({
    type,
    present: subjects.find((subject) => subject.type === type && subject.settings.name === replaced),
    wanted: item && { ...item },
  });
  const applied = apply(before, [
    stepOf("network", edit.replacedNetwork, edit.network),
    stepOf("rule", edit.replacedRule, edit.rule),
    stepOf("server", edit.replacedServer, edit.server),
    stepOf("domain", edit.replacedDomain, edit.domain),
  ]);
  const after = { subjects: applied.subjects, delegatedGroups: edit.delegatedGroups ?? now.delegatedGroups };
  const { opens, closes, broken } = effects(before, after, { now: 0 });
  return { opens, closes, broken };
}

/** Returns the cluster's configuration, in the form that the history uses for earlier configurations. */
export function configurationOf(
  view: ClusterView & {
    readonly deviceDefaults?: Settings | undefined;
    readonly clusterDomain?: ClusterDomain | undefined;
  },
): Configuration {
  return withMembers({ subjects: subjectsIn(view), delegatedGroups: view.access?.delegated_groups }, view);
}
