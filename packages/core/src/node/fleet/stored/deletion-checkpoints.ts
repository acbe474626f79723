/**
 * Reads the checkpoints of 0.8. A deletion of that release has a serial number, and an admin's checkpoint says up to which number
 * the deletions of a kind have expired. Peers drop those deletions, and refuse them if they come back.
 */
import { hasShape, integer, object } from "../../../encoding/shape.ts";
import { isOperatorKeyId } from "../../../identity/id.ts";
import { decisionKind } from "../../../kinds/define.ts";
import type { KindDefinition } from "../../../registry/kind.ts";
import type { SignedRecord } from "../../../registry/record.ts";
import type { NodeState } from "../../state/state.ts";

const checkpointShape = object({ until: integer(1) });

/** A checkpoint's id is the name of the kind that it covers, without the final `!`. */
export const deletionCheckpointKind: KindDefinition = {
  ...decisionKind({ name: "deletions!", checkId: () => undefined, shape: checkpointShape }),
  compare: (a, b) => untilOf(a) - untilOf(b),
};

function serialOf(record: SignedRecord): number | undefined {
  const serial = "body" in record ? record.body.serial : undefined;
  return typeof serial === "number" && record.kind.startsWith("app.") && isOperatorKeyId(record.owner)
    ? serial
    : undefined;
}

export function isExpiredDeletion(state: NodeState, record: SignedRecord): boolean {
  const serial = serialOf(record);
  if (serial === undefined) return false;
  const checkpoints = [...state.registry.ofKind(deletionCheckpointKind.name)].map((entry) => entry.record);
  return checkpoints.some((one) => `${one.id}!` === record.kind && serial <= untilOf(one) && isByAdmin(state, one));
}

export function dropExpiredDeletions(state: NodeState, checkpoint: SignedRecord): void {
  if (!isByAdmin(state, checkpoint)) return;
  const until = untilOf(checkpoint);
  for (const { key, record } of [...state.registry.ofKind(`${checkpoint.id}!`)])
    if ((serialOf(record) ?? Number.POSITIVE_INFINITY) <= until) state.registry.drop(key);
}

function untilOf(checkpoint: SignedRecord): number {
  return "body" in checkpoint && hasShape(checkpointShape, checkpoint.body) ? checkpoint.body.until : 0;
}

function isByAdmin({ latestAuthority }: NodeState, checkpoint: SignedRecord): boolean {
  return latestAuthority.clients.deciderOf(checkpoint, "peers.write") !== undefined;
}
