import { groupBy } from "../base/collections.ts";
import { hasShape, type Shape, type Shaped } from "../encoding/shape.ts";
import { type ClientId, isId, type OperatorKeyId, type OwnerId, type PeerId, type RotationId } from "../identity/id.ts";
import type { ownAdmissionShape } from "../kinds/admission.ts";
import { credentialShape } from "../kinds/credential.ts";
import { revocationShape, subjectOf } from "../kinds/revocation.ts";
import { rotationShape } from "../kinds/rotation.ts";
import { isTombstone, type LiveRecord, type SignedRecord } from "../registry/record.ts";
import type { Registry, RegistryEntry } from "../registry/registry.ts";

/** The kinds of records by which operators decide. */
export const DECISION_KINDS: ReadonlySet<string> = new Set(["credential", "rotation", "admission", "revocation"]);

/** Every decision that a registry holds. */
export function allDecisions(registry: Registry): RegistryEntry[] {
  return [...DECISION_KINDS].flatMap((kind) => [...registry.ofKind(kind)]);
}

/** Returns the admission inside a lease. Returns any other record as it is. */
export function admissionIn(record: SignedRecord): SignedRecord {
  return record.kind === "lease" ? ((record as LiveRecord).body.admission as unknown as SignedRecord) : record;
}

type Decision<Id extends string, Body> = Omit<LiveRecord, "id" | "owner" | "body"> & {
  readonly id: Id;
  readonly owner: OperatorKeyId;
  readonly body: Body;
};
export type Credential = Decision<ClientId, Shaped<typeof credentialShape>>;
export type Rotation = Decision<RotationId, Shaped<typeof rotationShape>>;
/** An admission. Its body is checked only when it is used, because a cluster has many admissions. */
export type Admission = Decision<PeerId, unknown>;
/** An admission in which the peer agrees to belong to the client that signs. */
export type OwnAdmission = Decision<PeerId, Shaped<typeof ownAdmissionShape>>;
export type Revocation<Id extends string = string> = Decision<Id, Shaped<typeof revocationShape>>;

/** The decisions that this version understands, each list in the order of (version, id, owner). */
export interface Decisions {
  readonly credentialsByOwner: ReadonlyMap<OwnerId, readonly Credential[]>;
  readonly rotationsByClient: ReadonlyMap<ClientId, readonly Rotation[]>;
  readonly admissions: readonly Admission[];
  readonly revocationsByClient: ReadonlyMap<ClientId, readonly Revocation[]>;
  readonly revocationsOfPeers: readonly Revocation<PeerId>[];
}

export function sortedDecisions(records: Iterable<SignedRecord>): Decisions {
  const live = [...records].flatMap((record) => (isTombstone(record) ? [] : [record]));
  live.sort((a, b) => a.version - b.version || compare(a.id, b.id) || compare(a.owner, b.owner));
  const ofKind = <D>(kind: string, shape: Shape<unknown>) =>
    live.filter((record) => record.kind === kind && hasShape(shape, record.body)) as unknown as readonly D[];
  const revocations = ofKind<Revocation>("revocation", revocationShape);
  return {
    credentialsByOwner: groupBy(ofKind<Credential>("credential", credentialShape), ({ owner }) => owner),
    rotationsByClient: groupBy(ofKind<Rotation>("rotation", rotationShape), ({ body }) => body.client_id),
    admissions: live.filter(({ kind }) => kind === "admission") as unknown as readonly Admission[],
    revocationsByClient: groupBy(revocations, ({ id }) => subjectOf(id) as ClientId),
    revocationsOfPeers: revocations.filter((record): record is Revocation<PeerId> => isId("peer", record.id)),
  };
}

function compare(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}
