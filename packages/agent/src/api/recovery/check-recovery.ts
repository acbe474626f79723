/** Refuses a revocation or a license that would bring removed access back without the operator's agreement. */

import { Refusal } from "@arctic/controlplane/agent";
import { isId, type License } from "@arctic/core";
import { lostByRenewal, operatorsOf, type TrustChange } from "@arctic/core/internal";
import { checkRemainingAccess } from "./remaining-access.ts";
import { type RecoveryRequest, restoredAccess } from "./restored-access.ts";

const NAMED_IN_MESSAGE = 10;

/** Throws a Refusal that lists the access that the change would restore, unless the request accepts that. */
export function checkRecovery({ context, peer, query }: RecoveryRequest, change: TrustChange): void {
  if (query.restore_access === "true") return;
  const restored = restoredAccess(context.crypto, peer(), change, context.clock.now());
  if (restored.length === 0) return;
  const named = restored.slice(0, NAMED_IN_MESSAGE).map(({ type, name }) => `${type} ${name}`);
  const more = restored.length > named.length ? ` and ${restored.length - named.length} more` : "";
  throw new Refusal(
    "CONFLICT",
    `nothing was changed, because this would restore access that was removed: ${named.join(", ")}${more}. ` +
      "To accept that, use the CLI, or repeat the request with restore_access=true",
    { restored_access: restored },
  );
}

/** Throws Refusal if a successor of the license drops a revocation or an operator, leaves access behind, or restores access. */
export function checkRenewal(request: RecoveryRequest, license: License): void {
  const peer = request.peer();
  const held = peer.node.cluster.license;
  const lost = lostByRenewal(held, license);
  if (lost.length > 0)
    throw new Refusal(
      "CONFLICT",
      `the new license lacks ${lost.join(", ")}, which the current license revokes or lists as an operator: renew the current license instead`,
      { lost },
    );
  const { clients } = peer.node.cluster;
  const ended = (license.ends ?? []).flatMap(({ id }) => (isId("cli", id) && !clients.get(id)?.ended ? id : []));
  checkRemainingAccess(request, ended, { license });
  if (trustTermsOf(held) !== trustTermsOf(license)) checkRecovery(request, { license });
}

function trustTermsOf(license: License): string {
  return JSON.stringify([license.ends ?? [], operatorsOf(license)]);
}
