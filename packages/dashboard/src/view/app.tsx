import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { isOverdue } from "../api/readings.ts";
import { RequestError } from "../api/request.ts";
import { useCluster } from "../state/cluster.ts";
import { type OperatorSession, useEvents, useSession } from "../state/session.ts";
import { Header } from "./header.tsx";
import { pageAt } from "./pages.tsx";

/** `linkRefusal` is why the sign-in link failed. It counts only if this browser was not signed in already. */
export function App({ linkRefusal }: { readonly linkRefusal: Error | undefined }) {
  const { last: session, refusal } = useSession();
  if (refusal instanceof RequestError && refusal.status === 401)
    return <SignedOut reason={session === undefined ? (linkRefusal ?? refusal) : refusal} />;
  return session === undefined ? <Connecting refusal={refusal} /> : <SignedIn session={session} />;
}

function SignedIn({ session }: { readonly session: OperatorSession }) {
  const { last: state, refusal } = useCluster(session);
  const path = usePath();
  const main = useRef<HTMLElement>(null);
  const page = state && pageAt(path, state);
  const isFirst = useRef(true);
  useEvents();
  useTicks();
  // A layout effect runs before the user can reach the new page, so it cannot take the focus from a field.
  useLayoutEffect(() => {
    // After navigation, move the focus to the new page for keyboard and screen reader users.
    if (!isFirst.current) main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
    isFirst.current = false;
  }, [path]);
  useEffect(() => {
    document.title = page === undefined ? "Arctic" : `${page.title} · Arctic`;
  }, [page?.title]);
  if (state === undefined) return <Connecting refusal={refusal} />;
  const trouble = refusal?.message ?? (isOverdue() ? "An answer is overdue." : undefined);
  return (
    <>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <Header state={state} path={path} />
      {trouble !== undefined && (
        <p class="trouble out-of-date" role="alert">
          {trouble} What you see may be out of date.
        </p>
      )}
      <main id="main" ref={main} tabIndex={-1}>
        {page?.content}
      </main>
    </>
  );
}

const TICK_MS = 2_000;

/** Renders the page regularly, because ages and overdue answers depend on the time alone. */
function useTicks(): void {
  const [, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), TICK_MS);
    return () => clearInterval(timer);
  }, []);
}

/** The part of the address after `#`. */
function usePath(): string {
  const [path, setPath] = useState(location.hash);
  useLayoutEffect(() => {
    const listener = () => setPath(location.hash);
    addEventListener("hashchange", listener);
    return () => removeEventListener("hashchange", listener);
  }, []);
  return path.startsWith("#/") ? path : "#/";
}

function Connecting({ refusal }: { readonly refusal: Error | undefined }) {
  return <main class="alone">{refusal?.message ?? "Connecting…"}</main>;
}

function SignedOut({ reason }: { readonly reason: Error }) {
  return (
    <main class="alone">
      <h1>Arctic</h1>
      <p>
        Run this where you use the <code>arctic</code> command, and open the link that it prints:
      </p>
      <pre>arctic dashboard --url {location.origin}</pre>
      <p class="hint">{reason.message}</p>
    </main>
  );
}
