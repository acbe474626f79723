/** Finds the record that made a subject appear, change or disappear. */

import type { Settings } from "@arctic/client/portable";
import { isTombstone, type LiveRecord, type PeerId, type SignedRecord, subjectOf } from "@arctic/core";
import { policySubjectOf } from "@arctic/core/access";
import type { RecordView } from "../records/view.ts";
import { recordSubjectOf, resourceOf } from "../resources/table.ts";
import { ENROLMENT_TYPES, recordBehindEnrolment } from "./people.ts";

export interface Difference {
  readonly type: string;
  readonly id: string;
  /** The source peer of a service. Otherwise empty. */
  readonly owner: string;
  readonly action: "created" | "changed" | "deleted";
  /** The subject's own record, if it has one. */
  readonly record: LiveRecord | undefined;
  /** The subject's latest settings. */
  readonly settings: Settings;
}

export interface Cause {
  readonly record: SignedRecord | undefined;
  /** The peer or client that was revoked, or `license`. */
  readonly revoked?: string | undefined;
}

/** @param arrived the records that led to the difference; `undefined` if it was found at startup */
export function causeOf(difference: Difference, peer: RecordView, arrived: readonly SignedRecord[] | undefined): Cause {
  const record = recordBehind(difference, peer, arrived);
  if (record !== undefined) return { record, revoked: record.kind === "revocation" ? subjectOf(record.id) : undefined };
  // Apart from a revocation, only a license can void what an operator has signed.
  const isVoided = arrived !== undefined && resourceOf(difference.type) !== undefined;
  return { record, revoked: isVoided ? "license" : undefined };
}

/** A summary of the records that arrived together. */
interface Arrival {
  readonly revocation?: SignedRecord | undefined;
  readonly rename?: SignedRecord | undefined;
  readonly peer?: SignedRecord | undefined;
  readonly hasPolicy: boolean;
  readonly signatures?: ReadonlySet<string>;
}

/** A change set brings thousands of records and as many differences, so each list is read only once. */
const arrivalByRecords = new WeakMap<readonly SignedRecord[], Arrival>();

function arrivalOf(arrived: readonly SignedRecord[] | undefined): Arrival {
  if (arrived === undefined) return { hasPolicy: false };
  const arrival = arrivalByRecords.get(arrived) ?? {
    revocation: arrived.findLast(({ kind }) => kind === "revocation"),
    rename: arrived.findLast(({ kind, id }) => kind === "policy" && policySubjectOf(id).startsWith("name:")),
    peer: arrived.findLast(({ kind }) => kind === "peer"),
    hasPolicy: arrived.some(({ kind }) => kind === "policy"),
    signatures: new Set(arrived.map(({ signature }) => signature)),
  };
  arrivalByRecords.set(arrived, arrival);
  return arrival;
}

function recordBehind(
  { type, id, owner, action, record, settings }: Difference,
  { node: { registry }, policy }: RecordView,
  arrived: readonly SignedRecord[] | undefined,
): SignedRecord | undefined {
  const { revocation, rename, peer, hasPolicy, signatures } = arrivalOf(arrived);
  const decision = (kind: string, about: string) => registry.live(kind).find((one) => subjectOf(one.id) === about);
  const isNew = (one: SignedRecord | undefined) => one !== undefined && (signatures?.has(one.signature) ?? true);
  const newlyInForce = (...subjects: string[]) =>
    subjects.flatMap((subject) => [policy.recordOf(subject), ...policy.mergedRecordsOf(subject)]).find(isNew);
  // A removal may void a subject's latest version, and so bring a record into force that arrived earlier.
  const indirect = (subject: string) => revocation ?? (hasPolicy ? policy.recordOf(subject) : undefined);
  if (ENROLMENT_TYPES.includes(type)) return recordBehindEnrolment(settings, arrived) ?? revocation;
  if (type === "rule")
    return (
      newlyInForce(`rule:${id}`, `proxy:${id}`) ??
      rename ??
      indirect(`rule:${id}`) ??
      (action === "changed" ? peer : undefined)
    );
  if (type === "network") return newlyInForce(`network:${id}`, `name:${id}`) ?? indirect(`network:${id}`);
  const suspension = `suspension:${settings.public_key}`;
  if (type === "suspension") return newlyInForce(suspension) ?? indirect(suspension);
  if (type === "device") return newlyInForce(`device:${id}`, suspension) ?? indirect(`device:${id}`);
  if (type === "setting") return newlyInForce(`setting:${id}`) ?? revocation;
  if (resourceOf(type) !== undefined)
    return newlyInForce(recordSubjectOf(type, id)) ?? indirect(recordSubjectOf(type, id));
  if (type === "peer" && action === "created") return decision("admission", id) ?? record;
  if (type === "client" && action === "changed") return arrived?.findLast(({ kind }) => kind === "rotation");
  if (action !== "deleted") return record;
  if (type === "service" && policy.approvalOf(id) === "ended") return policy.recordOf(`approval:${id}`);
  const host = (owner || id) as PeerId;
  const own = [registry.get(type, host, id), registry.get("peer", host, host)];
  return own.find((one) => one !== undefined && isTombstone(one)) ?? decision("revocation", host) ?? revocation;
}
