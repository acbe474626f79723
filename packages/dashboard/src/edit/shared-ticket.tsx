import { prepareSharedTicket } from "@arctic/client/internal";
import { localMomentReader } from "@arctic/client/portable";
import type { OperatorKeyId } from "@arctic/core";
import { RequestError, request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { Card, Field, Refusal } from "../parts/parts.tsx";
import { TicketText } from "./tickets.tsx";
import { type TypedForm, typedForm } from "./typed-form.ts";

interface Issued {
  readonly ticket: string;
  readonly expires_at: string;
}

/** Creates a ticket for several hosts. Its secret is generated in the browser, so the agent never sees it. */
export function SharedTicketForm() {
  const { isRunning, result, refusal, run } = useAction<Issued>();
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = typedForm(event.currentTarget as HTMLFormElement);
    run(() => issued(form));
  };
  return (
    <form onSubmit={submit}>
      <div class="page-head">
        <h1>Invite several hosts</h1>
      </div>
      {result === undefined ? (
        <Card title="The ticket">
          <div class="fields">
            <Field label="Number of hosts" problem={refusal?.problemOf("uses")}>
              <input name="uses" type="number" required min={1} defaultValue="10" />
            </Field>
            <Field label="Expires" hint="Such as 30d or 2027-03-31, in your time zone">
              <input name="Expires" required defaultValue="7d" />
            </Field>
          </div>
          <p class="hint">Any member admits these hosts. Add each host's LAN after it has joined.</p>
        </Card>
      ) : (
        <Card title="Save this ticket in a file">
          <TicketText text={result.ticket} />
          <p>On each host, run as root:</p>
          <pre>{"arctic join - --name NAME <FILE"}</pre>
          <p class="hint">
            Keep it secret. It expires on {new Date(result.expires_at).toLocaleString()}, and is not shown again.
          </p>
        </Card>
      )}
      <Refusal error={refusal} />
      <div class="actions">
        {result === undefined && (
          <button type="submit" class="primary" disabled={isRunning}>
            Create a ticket
          </button>
        )}
        <a class="button" href="#/peers">
          {result ? "Done" : "Cancel"}
        </a>
      </div>
    </form>
  );
}

/** The first request only learns the key with which the agent signs, because the ticket's key must consent to it. */
async function issued(form: TypedForm): Promise<Issued> {
  const { key, consentTo, textFor } = prepareSharedTicket(Date.now());
  const expires_at = form.one("Expires", localMomentReader("expiry"));
  const body = { id: key.clientId, uses: Number(form.text("uses")), expires_at };
  const create = (fields: object) => request("POST", "/v1/shared-tickets", { body: { ...body, ...fields } });
  const terms = await create({}).catch((error: unknown) => {
    const signingKey = error instanceof RequestError ? error.details?.signing_key_id : undefined;
    if (signingKey === undefined) throw error;
    return create({ key: consentTo(signingKey as OperatorKeyId) });
  });
  return { ticket: textFor(terms), expires_at };
}
