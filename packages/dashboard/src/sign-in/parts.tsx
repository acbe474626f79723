/** The elements that the views of the page share. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { useAction } from "../api/use-action.ts";

/** The heading of a view that replaces another. It takes the focus, so that keyboards and screen readers continue there. */
export function Heading({ children }: { readonly children: ComponentChildren }) {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus(), []);
  return (
    <h2 ref={heading} tabIndex={-1}>
      {children}
    </h2>
  );
}

interface NoticeProps {
  readonly tone: "good" | "warn" | "bad";
  readonly title: string;
  readonly children: ComponentChildren;
}

export function Notice({ tone, title, children }: NoticeProps) {
  return (
    <div class={`notice ${tone}`}>
      <strong>{title}</strong>
      {children}
    </div>
  );
}

export function SignInLink({ children }: { readonly children: string }) {
  return (
    <div class="actions">
      <a class="button primary" href="login">
        {children}
      </a>
    </div>
  );
}

export function RefusalText({ refusal }: { readonly refusal: Error | undefined }) {
  if (refusal === undefined) return null;
  return (
    <p class="notice bad" role="alert">
      {refusal.message}
    </p>
  );
}

interface ConfirmProps {
  readonly title: string;
  readonly verb: string;
  readonly children: ComponentChildren;
  act(): Promise<void>;
  onClose(): void;
}

/** A modal dialog that asks before it acts. */
export function Confirm({ title, verb, children, act, onClose }: ConfirmProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const { isRunning, refusal, run } = useAction<void>();
  useEffect(() => dialog.current?.showModal(), []);
  const close = (): void => dialog.current?.close();
  return (
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <div class="card">
        <h2>{title}</h2>
        <p>{children}</p>
        <RefusalText refusal={refusal} />
        <div class="actions">
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button type="button" class="danger" aria-disabled={isRunning} onClick={() => run(() => act().then(close))}>
            {verb}
          </button>
        </div>
      </div>
    </dialog>
  );
}
