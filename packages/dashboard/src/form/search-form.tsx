/** The form for a question that changes nothing. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { useReading } from "../api/readings.ts";
import { Fields, FormRefusal } from "./fields.tsx";
import { type FieldSpec, type Typed, type TypedForm, typedForm } from "./typed-form.ts";

interface Props<Answer> {
  readonly verb: string;
  readonly fields: readonly FieldSpec[];
  /** True if the answer is cheap, and so follows the cluster. Any other answer says when it was given. */
  readonly isLive?: boolean;
  /** `show` publishes a partial answer. */
  ask(form: TypedForm, show: (partial: Answer) => void): Promise<Answer>;
  children(answer: Answer, isWhole: boolean): ComponentChildren;
}

export function SearchForm<Answer>({ verb, fields, isLive = false, ask, children }: Props<Answer>) {
  const [typed, setTyped] = useState<Typed>({});
  const [asked, setAsked] = useState<{ readonly form: TypedForm; readonly at: Date }>();
  const form = typedForm(fields, typed);
  const isCurrent = asked?.form.key === form.key;
  const { value, refusal } = useReading<{ readonly answer: Answer; readonly isWhole?: true }>(
    [verb, asked?.at],
    async (_, show) => ({ answer: await ask(asked?.form ?? form, (answer) => show({ answer })), isWhole: true }),
    isLive ? { isEnabled: isCurrent } : { isEnabled: asked !== undefined, everyMs: Infinity },
  );
  const isRunning = isCurrent && value?.isWhole !== true && refusal === undefined;
  const submit = (event: Event): void => {
    event.preventDefault();
    setAsked({ form, at: new Date() });
  };
  const onType = (label: string, text: string | boolean): void => setTyped((before) => ({ ...before, [label]: text }));
  return (
    <form onSubmit={submit}>
      <div class={isLive ? undefined : "card"}>
        <Fields fields={fields} typed={typed} refusal={isCurrent ? refusal : undefined} onType={onType} />
      </div>
      <div class="actions">
        <button type="submit" class={isLive ? undefined : "primary"} disabled={isRunning}>
          {verb}
        </button>
      </div>
      <FormRefusal fields={fields} refusal={isCurrent ? refusal : undefined} />
      <div class="answer" aria-live="polite">
        {isRunning && <p class="hint">Waiting for answers…</p>}
        {value?.isWhole && !isLive && (
          <p class="hint">{`As of ${asked?.at.toLocaleTimeString()}${isCurrent ? "" : ", for the earlier input"}.`}</p>
        )}
        {value && children(value.answer, value.isWhole === true)}
      </div>
    </form>
  );
}
