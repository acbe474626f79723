import type { Peer } from "@arctic/agent/client";
import { Field } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";

interface GatewayFieldProps {
  readonly peers: readonly Peer[];
  /** The current gateway. It is listed first, even if it is no longer a member. */
  readonly current?: string | undefined;
}

/** The form field `Gateway`, whose value is a peer's id. A follower cannot be a gateway. */
export function GatewayField({ peers, current }: GatewayFieldProps) {
  const others = peers.filter(({ id, is_follower }) => id !== current && is_follower !== true).map(({ id }) => id);
  return (
    <Field label="Gateway">
      <select name="Gateway">
        {(current === undefined ? others : [current, ...others]).map((id) => (
          <option key={id} value={id}>
            {nameOf(peers, id)}
          </option>
        ))}
      </select>
    </Field>
  );
}
