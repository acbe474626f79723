import type { Peer } from "@arctic/client";
import { useState } from "preact/hooks";
import { Field } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";

interface GatewayFieldProps {
  readonly peers: readonly Peer[];
  /** The gateway that is chosen at first. It is offered even if it is no longer a member. */
  readonly current?: string | undefined;
  /** The field's label and name. Default: `Gateway`. */
  readonly label?: string;
  /** True if the user may choose no gateway. The value is then "". */
  readonly isOptional?: boolean;
  onChoose?(id: string): void;
}

/** A form field whose value is a peer's id. A follower cannot be a gateway. */
export function GatewayField({ peers, current = "", label = "Gateway", isOptional, onChoose }: GatewayFieldProps) {
  const [chosen, setChosen] = useState(current);
  const members: string[] = peers.filter(({ is_follower }) => is_follower !== true).map(({ id }) => id);
  const choose = (id: string): void => {
    setChosen(id);
    onChoose?.(id);
  };
  return (
    <Field label={label}>
      <select name={label} value={chosen} onInput={({ currentTarget }) => choose(currentTarget.value)}>
        {isOptional && <option value="">none</option>}
        {(current === "" || members.includes(current) ? members : [current, ...members]).map((id) => (
          <option key={id} value={id}>
            {nameOf(peers, id)}
          </option>
        ))}
      </select>
    </Field>
  );
}
