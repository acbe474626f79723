import type { Rule } from "@arctic/client";
import { PolicyButtons } from "../edit/policy.tsx";
import { timeText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { NAME_COLUMN } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";
import { exceptColumn } from "./cell.tsx";

export function Rules({ state, rules }: { readonly state: State; readonly rules: readonly Rule[] }) {
  if (rules.length === 0) return <p class="empty">No rule allows anything yet.</p>;
  const conflicts = state.overview.problems.filter(({ code }) => code === "edit_conflict");
  const withConflict = (rule: Rule): Rule => {
    const conflict = conflicts.find(({ facts }) => facts.subject === `rule:${rule.name}`);
    return conflict === undefined ? rule : { ...rule, problem: [rule.problem ?? [], conflict.text].flat().join("; ") };
  };
  const buttons = { head: "Change", cell: (rule: Rule) => <PolicyButtons type="rule" item={rule} /> };
  return (
    <List<Rule>
      caption="Rules"
      rows={rules.map(withConflict)}
      keyOf={({ name }) => name}
      columns={[
        NAME_COLUMN,
        { head: "From", cell: ({ from }) => from.join(", ") },
        { head: "To", cell: ({ to }) => to.join(", ") },
        ...exceptColumn(rules),
        {
          head: "Ports",
          cell: ({ ports, proxy }) => `${ports?.join(", ") ?? "all"}${proxy === false ? " (no proxy)" : ""}`,
        },
        ...(rules.some(({ expires_at }) => expires_at !== undefined)
          ? [{ head: "Expires", cell: expiryText, sortKey: (rule: Rule) => rule.expires_at }]
          : []),
        ...(hasScope(state, "access.write") ? [buttons] : []),
      ]}
    />
  );
}

function expiryText({ is_expired, expires_at }: Rule): string | undefined {
  return is_expired ? "expired" : expires_at && timeText(expires_at);
}
