/**
 * A gateway's people end if the delegation is deleted, drops the gateway or changes its issuer. A gateway that was off has
 * not emptied its records then. So each record is stamped with the delegation under which it was written, and every peer
 * ignores a record from before such an interruption.
 */
import { hasShape } from "../../encoding/shape.ts";
import type { ClusterId } from "../../identity/id.ts";
import type { LiveRecord } from "../../registry/record.ts";
import { type Edit, isDeletion } from "../versions/basis.ts";
import { DELEGATION } from "../versions/subjects.ts";
import type { Versions } from "../versions/versions.ts";
import { delegationShape } from "./delegation.ts";
import { stampShape } from "./records.ts";

/** False for a record without a stamp, and for a record that a merge has brought from another cluster. */
export function isInterrupted(
  { owner, body }: Pick<LiveRecord, "owner" | "body">,
  cluster: ClusterId,
  versions: Versions,
): boolean {
  const stamp: unknown = body.delegation;
  if (!hasShape(stampShape, stamp) || stamp.cluster_id !== cluster) return false;
  if ((versions.removals.latestOf(DELEGATION)?.record.version ?? 0) > stamp.version) return true;
  const excludes = ({ record }: Edit): boolean => {
    const terms: unknown = record.body.value;
    if (!hasShape(delegationShape, terms)) return isDeletion(record);
    return terms.issuer !== (body.issuer ?? terms.issuer) || !terms.gateways.some(({ peer_id }) => peer_id === owner);
  };
  // A void edit was concurrent with a deletion. It ends the records that rest on it, and no others.
  return versions
    .editsOf(DELEGATION)
    .some((edit) =>
      versions.removals.voids(edit)
        ? edit.record.version === stamp.version
        : edit.record.version > stamp.version && excludes(edit),
    );
}
