/** Stores the change of a single route, whose caller attaches its records as headers. */

import { statementsOf } from "@arctic/client/internal";
import type { PolicyChange } from "@arctic/client/schema";
import type { Planned, Requested } from "@arctic/controlplane/agent";
import { enactAll } from "../access/enact.ts";
import { type Call, reply } from "../resources/context.ts";
import { planChanges } from "./plan.ts";

type Request = Pick<Call<"applyChanges">, "peer" | "context" | "caller" | "conditions" | "attachedDecisions">;

/** Validates and stores one change. Throws Refusal if the change is refused, or if the caller must sign it first. */
export function enactChange(call: Request, change: PolicyChange): void {
  const requested: Requested = { ...change, conditions: call.conditions };
  const signed = () => call.attachedDecisions("policy");
  const [planned] = planChanges(call, [requested], { signed }).planned as [Planned];
  if (planned.facts === undefined) return;
  const { tickets } = call.context;
  const gateways = change.type === "network" ? change.value?.peer_ids : undefined;
  const invited = gateways && tickets.ofHosts.find(({ peer_id }) => gateways.every((id) => id === peer_id));
  const facts = { ...planned.facts, ...(gateways && { ends_with_ticket: !!invited && !planned.facts.is_unchanged }) };
  const statements = statementsOf(change, facts).map((one) => ({ ...one, reinstates: planned.reinstates === true }));
  const endings = enactAll(call, statements, facts);
  if (invited !== undefined) tickets.addEndings(invited.peer_id, endings);
}

/** Returns the handler of the route that deletes an item by its name. */
export function deletionOf(type: "network" | "rule" | "server" | "domain" | "failover") {
  return (call: Request & { readonly params: { readonly name: string } }) => {
    enactChange(call, { type, name: call.params.name, value: null });
    return reply(undefined);
  };
}
