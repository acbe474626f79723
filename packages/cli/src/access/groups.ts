/** Lists the groups that operators have named. Pure. */

import type { State } from "@arctic/controlplane";
import { groupsIn, itemsOf } from "@arctic/controlplane";
import { SIGNING_IN_GROUP } from "@arctic/core/access";
import { selectorsOf } from "@arctic/core/internal";

export function groupsWithMembers(state: State) {
  const members = [...itemsOf(state, "network"), ...itemsOf(state, "device")];
  const rules = itemsOf(state, "rule");
  const delegated = state.delegatedGroups?.filter((name) => name !== SIGNING_IN_GROUP) ?? [];
  return [...new Set([...groupsIn(state), ...delegated])].sort().map((name) => ({
    name,
    members: members.filter(({ groups }) => groups.includes(name)).map((member) => member.name),
    rules: rules.filter((rule) => selectorsOf(rule).includes(name)).map((rule) => rule.name),
    is_delegated: delegated.includes(name),
  }));
}
