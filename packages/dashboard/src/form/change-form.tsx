/**
 * The one form for changes: input, review, save and conflict.
 *
 * The form stores only what the user has typed. Its other fields follow the item. A review is keyed by everything that the
 * form shows, and Save sends the draft of that review, so neither can belong to an earlier input.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { change, useReading } from "../api/readings.ts";
import { mistakeAt, RequestError } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { type Line, Lines } from "../parts/folded.tsx";
import { Card, Missing } from "../parts/parts.tsx";
import { Conflict } from "./conflict.tsx";
import { Fields, FormRefusal } from "./fields.tsx";
import { type FieldSpec, type Typed, type TypedForm, typedForm } from "./typed-form.ts";

export interface Section {
  readonly title: string;
  readonly fields: readonly FieldSpec[];
  readonly note?: ComponentChildren;
}

/** A change that the agent has checked. */
export interface Draft<Result> {
  readonly effects: readonly Line[];
  save(): Promise<Result>;
}

interface Props<Item, Result> {
  readonly title: string;
  /** The item as it is now. */
  readonly item?: Item | undefined;
  /** Names the item that must exist, such as `The rule web`. Absent or empty for a new item. */
  readonly subject?: string;
  /** The page to return to. */
  readonly back: string;
  readonly mayWrite: boolean;
  /** The label of the last button. Default: Save. */
  readonly verb?: string;
  sections(item: Item | undefined, typed: Typed): readonly Section[];
  /** Throws RequestError. */
  review(form: TypedForm, item: Item | undefined): Promise<Draft<Result>>;
  /** Runs in place of the return to `back`. */
  onSaved?(result: Result): void;
}

export function ChangeForm<Item extends { readonly etag?: string | undefined }, Result>(props: Props<Item, Result>) {
  const { title, subject = "", back, mayWrite, verb = "Save" } = props;
  const [typed, setTyped] = useState<Typed>({});
  /** The version on which the user began to work. */
  const [seen, setSeen] = useState<Item>();
  const [request, setRequest] = useState<{ readonly key: string; readonly at: number }>();
  const saving = useAction<true>();
  const isSaving = saving.isRunning || saving.result === true;
  const item = isSaving ? seen : (props.item ?? seen);
  const sections = props.sections(item, typed);
  const fields = sections.flatMap((section) => section.fields);
  const form = typedForm(fields, typed);
  const fieldsOf = (version: Item): FieldSpec[] => props.sections(version, {}).flatMap((section) => section.fields);
  // An entity tag covers one record, and a form may show more, such as the expiry in a device's suspension.
  const versionOf = (one: Item | undefined) => one && `${one.etag} ${typedForm(fieldsOf(one), {}).key}`;
  const hasConflict = !isSaving && seen !== undefined && versionOf(props.item) !== versionOf(seen);
  const isReviewing = request?.key === form.key && !hasConflict && !isSaving;
  const review = useReading(["review", request], () => props.review(form, item), { isEnabled: isReviewing });
  const [savedRequest, setSavedRequest] = useState<typeof request>();
  const failure = isReviewing ? (review.refusal ?? (savedRequest === request ? saving.refusal : undefined)) : undefined;
  const refusal = subject === "" ? withTakenName(failure) : failure;
  if (subject !== "" && item === undefined) return <Missing subject={subject} />;

  const draft = refusal === undefined ? review.value : undefined;
  const submit = (event: Event): void => {
    event.preventDefault();
    setSeen(item);
    if (draft === undefined) setRequest({ key: form.key, at: performance.now() });
    else save(draft);
  };
  const save = (reviewed: Draft<Result>): void => {
    setSavedRequest(request);
    saving.run(async () => {
      const result = await change(reviewed.save);
      if (props.onSaved === undefined) location.hash = back;
      props.onSaved?.(result);
      return true;
    });
  };
  const onType = (label: string, value: string | boolean): void => {
    setSeen(seen ?? item);
    setTyped((before) => ({ ...before, [label]: value }));
  };
  const isWaiting = isSaving || (isReviewing && draft === undefined && refusal === undefined);
  return (
    <form onSubmit={submit}>
      <div class="page-head">
        <h1>{title}</h1>
      </div>
      <fieldset class="plain" disabled={!mayWrite || isSaving}>
        {sections.map((section) => (
          <Card key={section.title} title={section.title}>
            <Fields fields={section.fields} typed={typed} refusal={refusal} onType={onType} />
            {section.note && <div class="hint">{section.note}</div>}
          </Card>
        ))}
      </fieldset>
      <div class="answer" aria-live="polite">
        {hasConflict && (
          <Conflict subject={subject} before={fieldsOf(seen)} now={props.item && fieldsOf(props.item)} typed={typed} />
        )}
        {draft !== undefined && (
          <Card title="What changes">
            <Lines lines={draft.effects} />
          </Card>
        )}
      </div>
      <FormRefusal fields={fields} refusal={refusal} />
      <div class="actions">
        {mayWrite && (
          <button type="submit" class="primary" disabled={isWaiting || (hasConflict && props.item === undefined)}>
            {draft !== undefined || isSaving ? verb : "Review"}
          </button>
        )}
        <a class="button" href={back}>
          Cancel
        </a>
      </div>
    </form>
  );
}

/** The only condition of a new item is that its name is free. */
function withTakenName(refusal: Error | undefined): Error | undefined {
  const isTaken = refusal instanceof RequestError && refusal.code === "PRECONDITION_FAILED";
  return isTaken ? mistakeAt("name", "This name is taken. Choose another one.") : refusal;
}
