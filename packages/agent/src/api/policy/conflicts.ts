/** Lists and dismisses the conflicts between operators' concurrent edits. */

import { dismissalStatements } from "@arctic/client/signing";
import { conflictText } from "@arctic/controlplane";
import { conflictsOf, isSameValue, Refusal } from "@arctic/controlplane/agent";
import type { Subject } from "@arctic/core/access";
import { type Fault, fault } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { enactAll } from "../access/enact.ts";
import { pageOf } from "../http/page.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { hasScope } from "../resources/report.ts";

/** The status has to fit into a relayed response. */
const MAX_FAULTS = 20;

export const conflictHandlers: Pick<Handlers, "listConflicts" | "dismissConflict"> = {
  listConflicts: ({ peer, query }) => {
    const { items, ...next } = pageOf(conflictsOf(peer()), ({ subject }) => subject, query);
    return reply({ conflicts: items, ...next });
  },
  dismissConflict: (call) => {
    const { subject, value } = call.body;
    const scope = subject.startsWith("approval:") ? "services.write" : "access.write";
    if (!hasScope(call, scope)) throw new Refusal("FORBIDDEN", `dismissing this conflict needs the scope ${scope}`);
    if (subject === "lost-removals") return reply(dismissLostRemovals(call.peer()));
    const conflict = call.peer().policy.conflicts.find((one) => one.subject === subject);
    if (conflict === undefined) throw new Refusal("NOT_FOUND", `${subject} has no conflict: see arctic conflicts list`);
    if (!isSameValue(conflict.kept.value, value))
      throw new Refusal("PRECONDITION_FAILED", `${subject} has changed since it was read: look at the conflict again`);
    enactAll(call, dismissalStatements(subject as Subject, value));
    return reply(undefined);
  },
};

/** Removes the notice that a restore has left on this peer. */
function dismissLostRemovals(peer: LocalPeer): undefined {
  const { removals_lost_since, awaits_member, ...rest } = peer.metadata;
  if (removals_lost_since === undefined && awaits_member === undefined)
    throw new Refusal("NOT_FOUND", "this peer reports no lost removals");
  peer.storeMetadata(rest);
}

export function conflictFaults(peer: LocalPeer): Fault[] {
  return conflictsOf(peer)
    .slice(0, MAX_FAULTS)
    .map((conflict) => {
      const { title, kept, discarded } = conflictText(conflict);
      return fault("edit_conflict", { subject: conflict.subject, title, kept, discarded: discarded.join("; ") });
    });
}
