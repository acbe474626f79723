import { prepareSharedTicket } from "@arctic/client/internal";
import { countText, localMomentReader } from "@arctic/client/portable";
import type { OperatorKeyId } from "@arctic/core";
import { useState } from "preact/hooks";
import { RequestError, request } from "../api/request.ts";
import { ChangeForm, type Draft } from "../form/change-form.tsx";
import type { TypedForm } from "../form/typed-form.ts";
import { timeText } from "../parts/format.ts";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";
import { OpenTicket, TicketText } from "./tickets.tsx";

interface Issued {
  readonly id: string;
  readonly ticket: string;
  readonly expires_at: string;
}

const SECTION = {
  title: "The ticket",
  fields: [
    { label: "Number of hosts", path: "uses", isRequired: true, initial: "10" },
    {
      label: "Expires",
      path: "expires_at",
      hint: "Such as 30d or 2027-03-31, in your time zone",
      isRequired: true,
      initial: "7d",
    },
  ],
  note: "Any peer admits these hosts. Add each host's LAN after it has joined.",
};

/** Creates a ticket for several hosts. Its secret is generated in the browser, so the agent never sees it. */
export function SharedTicketForm({ state }: { readonly state: State }) {
  const [issued, setIssued] = useState<Issued>();
  const title = "Invite several hosts";
  if (issued === undefined)
    return (
      <ChangeForm
        title={title}
        back="#/peers"
        verb="Create a ticket"
        mayWrite={hasScope(state, "credentials.write")}
        sections={() => [SECTION]}
        review={review}
        onSaved={setIssued}
      />
    );
  return (
    <OpenTicket heading={title} title="Save this ticket in a file" id={issued.id}>
      <TicketText text={issued.ticket} />
      <p>On each host, run as root:</p>
      <pre>{"arctic join - --name NAME <FILE"}</pre>
      <p class="hint">Keep it secret. It expires on {timeText(issued.expires_at)}, and is not shown again.</p>
    </OpenTicket>
  );
}

async function review(form: TypedForm): Promise<Draft<Issued>> {
  const uses = form.one("Number of hosts", (text) =>
    /^[1-9]\d*$/.test(String(text))
      ? { ok: true, value: Number(text) }
      : { ok: false, problem: "is not a number of hosts" },
  );
  const expires_at = form.one("Expires", localMomentReader("expiry"));
  return {
    effects: [`The ticket admits ${countText(uses, "host")} until ${timeText(expires_at)}.`],
    save: () => issue(uses, expires_at),
  };
}

/** The first request only learns the key with which the agent signs, because the ticket's key must consent to it. */
async function issue(uses: number, expires_at: string): Promise<Issued> {
  const { key, consentTo, textFor } = prepareSharedTicket(Date.now());
  const body = { id: key.clientId, uses, expires_at };
  const create = (fields: object) => request("POST", "/v1/shared-tickets", { body: { ...body, ...fields } });
  const terms = await create({}).catch((error: unknown) => {
    const signingKey = error instanceof RequestError ? error.details.signing_key_id : undefined;
    if (signingKey === undefined) throw error;
    return create({ key: consentTo(signingKey as OperatorKeyId) });
  });
  return { id: key.clientId, ticket: textFor(terms), expires_at };
}
