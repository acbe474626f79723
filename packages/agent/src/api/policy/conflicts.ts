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
    if (subject === "lost-removals") return reply(acceptBackup(call.peer()));
    const conflict = call.peer().policy.conflicts.find((one) => one.subject === subject);
    if (conflict === undefined) throw new Refusal("NOT_FOUND", `${subject} has no conflict: see arctic conflicts list`);
    if (!isSameValue(conflict.kept.value, value))
      throw new Refusal("PRECONDITION_FAILED", `${subject} has changed since it was read: look at the conflict again`);
    enactAll(call, dismissalStatements(subject as Subject, value));
    return reply(undefined);
  },
};

/** Ends the hold of a restored peer. Only root on the host gets this far: see `checkRestored`. */
function acceptBackup({ restoreHold }: LocalPeer): undefined {
  if (!restoreHold.isHolding) throw new Refusal("NOT_FOUND", "this peer reports no lost removals");
  restoreHold.release("root");
}

export function conflictFaults(peer: LocalPeer): Fault[] {
  return conflictsOf(peer)
    .slice(0, MAX_FAULTS)
    .map((conflict) => {
      const { title, kept, discarded } = conflictText(conflict);
      return fault("edit_conflict", { subject: conflict.subject, title, kept, discarded: discarded.join("; ") });
    });
}
