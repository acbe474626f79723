import { listOf, matching, object } from "../encoding/shape.ts";
import { idOf, instant, key32, signature } from "../identity/fields.ts";
import { isId, isOperatorKeyId, type OperatorKeyId } from "../identity/id.ts";
import { decisionKind } from "./define.ts";

export const rotationShape = object({
  client_id: idOf("cli"),
  public_key: key32,
  /** The client's keys that the new key replaces. */
  replaces: listOf(
    matching<OperatorKeyId>((value) => isOperatorKeyId(value), "neither a cli_ nor a rot_ id"),
    64,
  ),
  /** Until this instant, the replaced keys still authenticate to the API and their decisions count. */
  replaced_until: instant,
  rotated_at: instant,
  consent: signature,
});

/** A client's new key, signed by the client itself or by an operator above it. */
export const rotationKind = decisionKind({
  name: "rotation",
  checkId: (id) => (isId("rot", id) ? undefined : "not a rot_ id"),
  shape: rotationShape,
});
