import { bytesFromBase64url, isId, type License } from "@arctic/core";
import { operatorsOf } from "@arctic/core/internal";
import { usageFailure } from "../host/failure.ts";

type Operator = NonNullable<License["operator"]>;

/** The operator of a license as text: `cli_…:PUBLIC_KEY`. */
export function operatorKeyText({ client_id, public_key }: Operator): string {
  return `${client_id}:${public_key}`;
}

export function operatorFrom(text: string): Operator {
  const [client_id, public_key = "", ...rest] = text.split(":");
  if (isId("cli", client_id) && bytesFromBase64url(public_key)?.length === 32 && rest.length === 0)
    return { client_id, public_key };
  throw usageFailure(`--operator-key ${text} is not an operator key.`, "To create one: arctic license operator-key");
}

/** Returns the operators of the new license. A replaced operator moves below the new one, so its decisions stay valid. */
export function operatorOf(old: License, text: string | undefined): Pick<License, "operator" | "former_operators"> {
  if (text === undefined) return {};
  const operator = operatorFrom(text);
  if (old.operator === undefined || old.operator.client_id === operator.client_id) return { operator };
  const former_operators = operatorsOf(old);
  if (former_operators.every(({ client_id }) => client_id !== operator.client_id))
    return { operator, former_operators };
  throw usageFailure(
    `${operator.client_id} was the license's operator before, and cannot become it again.`,
    "Create a new operator: arctic license operator-key",
  );
}
