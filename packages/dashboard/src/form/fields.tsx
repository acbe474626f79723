/** Draws the fields of every form, each with its part of a refusal. */
import { useId } from "preact/hooks";
import { RequestError } from "../api/request.ts";
import { Field } from "../parts/parts.tsx";
import { type FieldSpec, problemAt, shownIn, type Typed } from "./typed-form.ts";

interface FieldsProps {
  readonly fields: readonly FieldSpec[];
  readonly typed: Typed;
  readonly refusal: Error | undefined;
  onType(label: string, value: string | boolean): void;
}

export function Fields({ fields, typed, refusal, onType }: FieldsProps) {
  return (
    <div class="fields">
      {fields.map((field) => (
        <Field key={field.label} label={field.label} hint={field.hint} problem={problemAt(field, refusal)}>
          <Control field={field} value={shownIn(field, typed)} onType={(value) => onType(field.label, value)} />
        </Field>
      ))}
    </div>
  );
}

/** A cluster may have thousands of names, so the browser gets only the first matches. */
const MAX_SUGGESTED = 20;

interface ControlProps {
  readonly field: FieldSpec;
  readonly value: string | boolean;
  onType(value: string | boolean): void;
}

function Control({ field, value, onType }: ControlProps) {
  const { label: name, options, names, isFixed = false } = field;
  const id = useId();
  if (typeof value === "boolean")
    return (
      <input
        name={name}
        type="checkbox"
        checked={value}
        onInput={({ currentTarget }) => onType(currentTarget.checked)}
      />
    );
  if (options !== undefined)
    return (
      <select name={name} value={value} disabled={isFixed} onInput={({ currentTarget }) => onType(currentTarget.value)}>
        {options.map(([one, text]) => (
          <option key={one} value={one}>
            {text}
          </option>
        ))}
      </select>
    );
  const start = field.isList ? value.search(/[^,\s]*$/) : 0;
  const word = value.slice(start).trim().toLowerCase();
  const suggested = [...new Set(names)].filter((one) => one.includes(word)).slice(0, MAX_SUGGESTED);
  return (
    <>
      <input
        name={name}
        value={value}
        placeholder={field.placeholder}
        required={field.isRequired}
        readOnly={isFixed}
        list={names && id}
        autocomplete="off"
        autocapitalize="none"
        onInput={({ currentTarget }) => onType(currentTarget.value)}
      />
      {names && (
        <datalist id={id}>
          {suggested.map((one) => (
            <option key={one} value={value.slice(0, start) + one} />
          ))}
        </datalist>
      )}
    </>
  );
}

/** Shows a refusal below its form, or points to the fields that show it. */
export function FormRefusal({ fields, refusal }: Pick<FieldsProps, "fields" | "refusal">) {
  if (refusal === undefined) return null;
  const wrong = fields.filter((field) => problemAt(field, refusal) !== undefined).map(({ label }) => label);
  if (wrong.length > 0) return <p class="trouble">Correct the marked fields: {wrong.join(", ")}.</p>;
  const [issue] = refusal instanceof RequestError ? refusal.issues : [];
  return (
    <p class="trouble" role="alert">
      {(issue ?? refusal).message}
    </p>
  );
}
