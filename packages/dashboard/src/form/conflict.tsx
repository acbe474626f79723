/** Shows what a colleague has done to an item while its form was open. */
import { Card, Table } from "../parts/parts.tsx";
import { type FieldSpec, shownIn, type Typed } from "./typed-form.ts";

interface Props {
  readonly subject: string;
  readonly before: readonly FieldSpec[];
  /** Absent if the item is gone. */
  readonly now: readonly FieldSpec[] | undefined;
  readonly typed: Typed;
}

export function Conflict({ subject, before, now, typed }: Props) {
  if (now === undefined)
    return <p class="trouble" role="alert">{`${subject} was deleted or renamed while you were editing it.`}</p>;
  const labels = new Set([...now, ...before].map(({ label }) => label));
  const changed = [...labels].filter((label) => textOf(before, label) !== textOf(now, label));
  return (
    <Card title={`${subject} was changed while you were editing it`}>
      {changed.length > 0 ? (
        <Table
          caption="Both versions"
          rows={changed}
          keyOf={(label) => label}
          columns={[
            { head: "Field", cell: (label) => label },
            { head: "Before", cell: (label) => textOf(before, label) },
            { head: "Their version", cell: (label) => textOf(now, label) },
            { head: "Your input", cell: (label) => (label in typed ? textOf([...now, ...before], label, typed) : "") },
          ]}
        />
      ) : (
        <p>The change concerns none of these fields.</p>
      )}
      <p>
        Nothing was saved. The form keeps your input, and has their version in its other fields. Review it to go on.
      </p>
    </Card>
  );
}

function textOf(fields: readonly FieldSpec[], label: string, typed: Typed = {}): string {
  const field = fields.find((one) => one.label === label) ?? { label };
  const value = shownIn(field, typed);
  if (typeof value === "boolean") return value ? "yes" : "no";
  return field.options?.find(([one]) => one === value)?.[1] ?? (value || "empty");
}
