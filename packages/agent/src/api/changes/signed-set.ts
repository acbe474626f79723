/** Finds the records that a change set needs, and obtains them from the caller. */

import { signSet } from "@arctic/client/internal";
import { firstMismatch, Refusal, type Unsigned } from "@arctic/controlplane/agent";
import { rfc3339FromMs, type SignedRecord } from "@arctic/core";
import { REQUIRED_BY_LAST_RELEASE } from "@arctic/core/internal";
import { deciderOf, SIGN_ELSEWHERE } from "../access/decision.ts";
import type { Call } from "../resources/context.ts";

/**
 * Returns the set's records. The request carries them, or this peer signs them with the secret that the caller gave it.
 * Throws Refusal if the caller must sign first, or again; the Refusal's details have the facts for that.
 */
export function signedSetOf(
  call: Pick<Call<"applyChanges">, "peer" | "context" | "caller">,
  { factsByChange, groups }: Unsigned,
  attached: readonly SignedRecord[] | undefined,
): readonly SignedRecord[] {
  const peer = call.peer();
  const after = groups.flat().reduce((latest, { subject }) => Math.max(latest, peer.policy.changedAt(subject)), 0);
  const details = {
    after: rfc3339FromMs(after),
    facts_by_change: factsByChange,
    ...REQUIRED_BY_LAST_RELEASE.policySigning,
  };
  if (attached === undefined) {
    const by = deciderOf(call.context, peer, call.caller);
    if (by === undefined) throw new Refusal("SIGNATURE_NEEDED", SIGN_ELSEWHERE, details);
    return signSet({ ...by, after }, groups);
  }
  const changed = firstMismatch(peer, groups, attached);
  if (changed === undefined) return attached;
  throw new Refusal("SIGNATURE_NEEDED", `${changed} has changed in the meantime: sign the set again`, details);
}
