import { useRef, useState } from "preact/hooks";
import { useAction } from "../api/use-action.ts";
import { change } from "../state/live.ts";
import { Refusal } from "./parts.tsx";

/** A proposed change, as it was when the confirmation dialog opened. */
export interface Question {
  readonly title: string;
  /** The effects of the change, one per line. */
  readonly lines: readonly string[];
  /** True if the dialog must show all lines, however many there are. */
  readonly isShownInFull?: boolean;
  /** Absent if there is nothing to do. */
  readonly act: (() => Promise<unknown>) | undefined;
}

const SHOWN_LINES = 20;

/** A button that shows the effects of a change, and asks for confirmation before applying it. */
export function Confirm({ verb, ask }: { readonly verb: string; ask(): Question | Promise<Question> }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [question, setQuestion] = useState<Question>();
  const { isRunning, refusal, run } = useAction<void>();
  const open = async (): Promise<void> => {
    setQuestion(undefined);
    dialog.current?.showModal();
    setQuestion(await ask());
  };
  const close = () => dialog.current?.close();
  const { title = "", lines = [], isShownInFull, act } = question ?? {};
  return (
    <>
      <button type="button" class="danger" onClick={() => run(open)}>
        {verb}
      </button>
      <dialog ref={dialog} aria-label={title || verb} onClose={() => setQuestion(undefined)}>
        {question !== undefined && <h2>{title}</h2>}
        <Lines lines={lines} limit={isShownInFull ? lines.length : SHOWN_LINES} />
        <Refusal error={refusal} />
        <div class="actions">
          <button type="button" onClick={close}>
            Cancel
          </button>
          {act !== undefined && (
            <button
              type="button"
              class="danger"
              disabled={isRunning}
              onClick={() => run(() => change(act).then(close))}
            >
              {verb}
            </button>
          )}
        </div>
      </dialog>
    </>
  );
}

export function Lines({ lines, limit = SHOWN_LINES }: { readonly lines: readonly string[]; readonly limit?: number }) {
  return (
    <ul class="lines">
      {lines.slice(0, limit).map((line) => (
        <li key={line}>{line}</li>
      ))}
      {lines.length > limit && <li>and {lines.length - limit} more</li>}
    </ul>
  );
}
