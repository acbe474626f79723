import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { change, useReading } from "../api/readings.ts";
import { useAction } from "../api/use-action.ts";
import { type Line, Lines } from "./folded.tsx";
import { Field, Refusal } from "./parts.tsx";

/** A proposed change of an item as it was when the dialog opened. Its effects are those of the present. */
export interface Question {
  readonly title: string;
  /** The effects of the change. */
  readonly lines: readonly Line[];
  /** The steps of the change. The dialog lists all of them below the lines, however many there are. */
  readonly steps?: readonly string[];
  /** The label of a text field, whose value `act` gets. */
  readonly noteLabel?: string | undefined;
  /** Absent if there is nothing to do. */
  readonly act: ((note: string) => Promise<unknown>) | undefined;
}

interface Props {
  readonly verb: string;
  ask(): Question | Promise<Question>;
}

/** A button that shows the effects of a change, and asks for confirmation before applying it. */
export function Confirm({ verb, ask }: Props) {
  // The button's verb may change while the dialog is open, but the dialog's verb belongs to its question.
  const [opened, setOpened] = useState<Props>();
  return (
    <>
      <button type="button" class="danger" onClick={() => setOpened({ verb, ask })}>
        {verb}
      </button>
      {opened && <Dialog {...opened} onClose={() => setOpened(undefined)} />}
    </>
  );
}

function Dialog({ verb, ask, onClose }: Props & { onClose(): void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const note = useRef<HTMLInputElement>(null);
  const [openedAt] = useState(() => performance.now());
  const acting = useAction<void>();
  const asking = useReading(["question", openedAt], async () => ask(), { isEnabled: !acting.isRunning });
  const [confirmed, setConfirmed] = useState<Question>();
  const { title, lines = [], steps = [], noteLabel, act } = (acting.isRunning ? confirmed : asking.value) ?? {};
  useLayoutEffect(() => dialog.current?.showModal(), []);
  useLayoutEffect(() => note.current?.focus(), [noteLabel]);
  const close = () => dialog.current?.close();
  const submit = (event: Event): void => {
    event.preventDefault();
    setConfirmed(asking.value);
    if (act !== undefined) acting.run(() => change(() => act(note.current?.value.trim() ?? "")).then(close));
  };
  return (
    <dialog ref={dialog} aria-label={title ?? verb} onClose={onClose}>
      <form onSubmit={submit}>
        {title !== undefined && <h2>{title}</h2>}
        {title === undefined && asking.refusal === undefined && <p class="hint">Finding the effects…</p>}
        <Lines lines={lines} />
        {steps.length > 0 && (
          // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it.
          <section class="steps" aria-label="Steps" tabIndex={0}>
            <Lines lines={[steps]} shown={steps.length} />
          </section>
        )}
        {noteLabel !== undefined && (
          <Field label={noteLabel}>
            <input ref={note} autocapitalize="none" />
          </Field>
        )}
        <Refusal error={acting.refusal ?? asking.refusal} />
        <div class="actions">
          <button type="button" onClick={close}>
            Cancel
          </button>
          {act !== undefined && (
            <button type="submit" class="danger" disabled={acting.isRunning}>
              {verb}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}
