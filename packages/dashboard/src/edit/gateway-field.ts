import type { Peer } from "@arctic/client";
import type { FieldSpec } from "../form/typed-form.ts";
import { nameOf } from "../state/names.ts";

/** A field whose value is a gateway's id. It offers `initial` even if that peer is no longer a member. */
export function gatewayField(
  label: string,
  path: string,
  peers: readonly Peer[],
  initial = "",
): Required<Pick<FieldSpec, "label" | "path" | "initial" | "options">> {
  const members = peers.filter(({ is_follower }) => is_follower !== true).map(({ id }) => id);
  const ids = new Set([...members, initial].filter((id) => id !== ""));
  return { label, path, initial, options: [...ids].map((id) => [id, nameOf(peers, id)]) };
}
