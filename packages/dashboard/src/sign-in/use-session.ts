/** Keeps the page's copy of the session current. */
import type { PageSession } from "@arctic/client/internal";
import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { readSession, type SignInRefusal } from "./api.ts";

const REFRESH_MS = 10_000;

/** Both fields are absent until the gateway has answered. If it stops answering, both are present. */
interface SessionState {
  readonly session?: PageSession | undefined;
  readonly refusal?: SignInRefusal;
}

/** Reads the session now, whenever the page becomes visible, and regularly while it is visible. `refresh` does not reject. */
export function useSession(): SessionState & { refresh(): Promise<void> } {
  const [state, setState] = useState<SessionState>({});
  const latestRequest = useRef(0);
  const refresh = useCallback(async (): Promise<void> => {
    const request = ++latestRequest.current;
    const next: SessionState = await readSession().then(
      (session) => ({ session }),
      (refusal: SignInRefusal) => ({ refusal }),
    );
    if (request !== latestRequest.current) return;
    const hasEnded = next.refusal?.code === "signed_out" || next.refusal?.code === "blocked";
    setState(({ session }) => (hasEnded ? next : { session, ...next }));
  }, []);
  useEffect(() => {
    const refreshIfVisible = (): void => {
      if (!document.hidden) void refresh();
    };
    void refresh();
    const timer = setInterval(refreshIfVisible, REFRESH_MS);
    document.addEventListener("visibilitychange", refreshIfVisible);
    return () => {
      clearInterval(timer);
      document.removeEventListener("visibilitychange", refreshIfVisible);
    };
  }, [refresh]);
  return { ...state, refresh };
}
