/** Chooses the view: the invitation to sign in, the person's devices, or a new file. */
import type { PageSession } from "@arctic/client/internal";
import { useEffect, useState } from "preact/hooks";
import { change, useReading } from "../api/readings.ts";
import { useAction } from "../api/use-action.ts";
import { timeText } from "../parts/format.ts";
import { type NewFile, readSession, SignInRefusal, signOut } from "./api.ts";
import { Devices } from "./devices.tsx";
import { HandOver } from "./hand-over.tsx";
import { Notice, RefusalText, SignInLink } from "./parts.tsx";

const REFRESH_MS = 10_000;

export function App({ redirectRefusal }: { readonly redirectRefusal: SignInRefusal | undefined }) {
  const { last, refusal } = useReading(["session"], readSession, { everyMs: REFRESH_MS });
  const code = refusal instanceof SignInRefusal ? refusal.code : undefined;
  // If the gateway merely stops answering, the page keeps the session and shows the failure.
  const session = code === "signed_out" || code === "blocked" ? undefined : last;
  const [file, setFile] = useState<NewFile>();
  const [signInRefusal, setSignInRefusal] = useState(redirectRefusal);
  const signingOut = useAction();
  // The session's own state says when a block ends, so the refusal of the sign-in must not outlast it.
  useEffect(() => {
    if (code === "blocked") setSignInRefusal(undefined);
  }, [code]);
  const leave = async (current: PageSession): Promise<void> => {
    setSignInRefusal(undefined);
    await change(() => signOut(current));
  };

  // The private key exists only in this view, so the view stays even if the session ends.
  if (file !== undefined)
    return (
      <main>
        <h1>Your devices</h1>
        <HandOver file={file} onDone={() => setFile(undefined)} />
      </main>
    );

  if (session === undefined)
    return (
      <main>
        <h1>Connect to your company's network</h1>
        {refusal === undefined ? (
          <p class="hint">Loading…</p>
        ) : (
          <section class="card">
            <RefusalText refusal={signInRefusal ?? (code === "signed_out" ? undefined : refusal)} />
            <p>Sign in with your work account to add a laptop or a phone, or to renew the access of your devices.</p>
            <SignInLink>Sign in</SignInLink>
            <p class="hint">
              <SwitchLink />
            </p>
          </section>
        )}
      </main>
    );

  // The refusal may concern another account, so it must not stand under this person's name.
  if (signInRefusal !== undefined)
    return (
      <main>
        <h1>That sign-in was refused</h1>
        <section class="card">
          <RefusalText refusal={signInRefusal} />
          <p>
            This concerns the account that you have just tried. Your earlier sign-in as <bdi>{session.person.name}</bdi>{" "}
            is still valid.
          </p>
          <div class="actions">
            <button type="button" class="primary" onClick={() => setSignInRefusal(undefined)}>
              Back to your devices
            </button>
          </div>
          <p class="hint">
            <SwitchLink />
          </p>
        </section>
      </main>
    );

  return (
    <main>
      <header>
        <div>
          <h1>Your devices</h1>
          <p class="hint">
            Signed in as <bdi>{session.person.name}</bdi> · <SwitchLink />
          </p>
        </div>
        <button type="button" onClick={() => signingOut.run(() => leave(session))}>
          Sign out
        </button>
      </header>
      <RefusalText refusal={refusal ?? signingOut.refusal} />
      <Lease session={session} />
      <Devices session={session} onFile={setFile} />
    </main>
  );
}

function SwitchLink() {
  return <a href="login?switch">Use another account</a>;
}

function Lease({ session: { lease, groups, sign_in_ends_at } }: { readonly session: PageSession }) {
  const end = timeText(lease.ends_at);
  if (!lease.is_active)
    return (
      <Notice tone="bad" title="Your access has ended.">
        <p>Sign in again to continue. Your devices keep their files.</p>
        <SignInLink>Sign in again</SignInLink>
      </Notice>
    );
  if (groups.length === 0)
    return (
      <Notice tone="bad" title="Your account is not in a group that is allowed to connect.">
        <p>Ask your administrator to add you, then sign in again.</p>
        <SignInLink>Sign in again</SignInLink>
      </Notice>
    );
  const groupsText = <p class="hint">Your groups: {groups.join(", ")}</p>;
  return lease.is_renewed ? (
    <Notice tone="good" title="Your access renews automatically.">
      <p>It lasts until {end}, and is extended while your account is active. Signing out here does not end it.</p>
      {sign_in_ends_at !== undefined && (
        <p>
          To keep it, <a href="login">renew your sign-in</a> before {timeText(sign_in_ends_at)}.
        </p>
      )}
      {groupsText}
    </Notice>
  ) : (
    <Notice tone="warn" title={`Your access ends on ${end}.`}>
      <p>It does not renew automatically. Sign in again to extend it. Your devices keep their files.</p>
      {groupsText}
      <SignInLink>Sign in again</SignInLink>
    </Notice>
  );
}
