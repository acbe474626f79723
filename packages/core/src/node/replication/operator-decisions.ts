import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { type Millis, rfc3339FromMs } from "../../base/time.ts";
import { type ClientId, isId, isOperatorKeyId, type OperatorKeyId, type PeerId } from "../../identity/id.ts";
import { subjectOf } from "../../kinds/revocation.ts";
import { isRestriction } from "../../registry/merge.ts";
import { type SignedRecord, versionAt } from "../../registry/record.ts";
import type { Registry } from "../../registry/registry.ts";
import { verifyRecordOf } from "../../registry/validation.ts";
import type { Authority } from "../../trust/authority.ts";
import { hasEnded } from "../membership/admission-policy.ts";
import { checkLicensed } from "../membership/licensing.ts";
import type { NodeState } from "../state/state.ts";
import type { Apply } from "./apply.ts";

/** Applies decisions from an operator: all of them, or none if one is refused. */
export function applyOperatorDecisions(
  state: NodeState,
  apply: Apply,
  records: readonly SignedRecord[],
): Rejection | undefined {
  // Refuse if this peer has left, because it would not forward the decisions.
  if (!state.isTakingPart()) return rejectionOf("peer_left");
  const held = signedByOperators(state.registry);
  const { wall } = state.now;
  const latest = Math.max(wall, latestOf(held));
  const acceptedKeys = new Set<string>();
  for (const record of records) {
    const proven = verifyRecordOf(acceptedKeys, state.crypto, record, state.kinds.get(record?.kind));
    if (!proven.ok) return proven.rejection;
    const at = versionAt(record.version);
    // Allow an old date on a deletion. It may be signed in advance, as it is for the network of an invited host that
    // has not joined.
    const mayBeOld = record.kind === "policy" && isRestriction(record);
    if ((at < wall - LIMITS.clockToleranceMs && !mayBeOld) || at > latest + LIMITS.clockToleranceMs)
      return rejectionOf(
        "write_refused",
        `the operator's clock and this peer's are ${Math.round((at - wall) / 1000)} s apart`,
      );
    const licensed = checkLicensed(state, record.kind);
    if (!licensed.ok && !isRestriction(record)) return licensed.rejection;
  }
  const authority = state.authorityOf(state.cluster, [...held, ...records]);
  const ineffective = records.find((record) => !hasEffect(authority, record) && !state.hooks.policy?.counts(record));
  if (ineffective !== undefined)
    return rejectionOf("decision_without_right", `${ineffective.kind} of ${ineffective.id}`);
  const readmission = records.find(({ kind, id }) => kind === "admission" && hasEnded(authority, id as PeerId));
  if (readmission !== undefined) return rejectionOf("peer_ended", readmission.id);
  const isCutAsked = records.some((record) => "body" in record && record.body.decisions_until !== undefined);
  const voided = isCutAsked
    ? []
    : held.filter((one) => state.authority.isHeld(one, true) && !authority.isHeld(one, true));
  if (voided.length > 0)
    return rejectionOf(
      "write_refused",
      `it would void decisions that are dated up to ${rfc3339FromMs(latestOf(voided))}: set the clock, or specify the time until which they stay valid`,
    );
  return apply.applyVerified(records);
}

/** The date of the latest decision that a key of the client signed, or that gave it a key. */
export function decidedUntil({ authority, registry }: NodeState, client: ClientId): Millis {
  const isItsKey = (id: string) => authority.clients.key(id as OperatorKeyId)?.clientId === client;
  const held = signedByOperators(registry);
  return latestOf(held.filter(({ kind, owner, id }) => isItsKey(owner) || (kind === "rotation" && isItsKey(id))));
}

function signedByOperators(registry: Registry): SignedRecord[] {
  return [...registry.owners()]
    .filter(isOperatorKeyId)
    .flatMap((owner) => registry.ofOwner(owner).map(({ record }) => record));
}

function latestOf(records: readonly SignedRecord[]): Millis {
  return records.reduce((latest, { version }) => Math.max(latest, versionAt(version)), 0);
}

/** True if a decision has an effect. It has none if its signer had no right to it. */
function hasEffect(authority: Authority, { kind, id }: SignedRecord): boolean {
  const { clients } = authority;
  if (kind === "credential") return clients.get(id as ClientId) !== undefined;
  if (kind === "rotation") return clients.key(id as OperatorKeyId) !== undefined;
  if (kind === "admission") return authority.admitted().has(id as PeerId);
  if (kind !== "revocation") return false;
  const subject = subjectOf(id);
  return isId("cli", subject)
    ? clients.get(subject)?.ended !== undefined
    : authority.endingOf(id as PeerId) !== undefined;
}
