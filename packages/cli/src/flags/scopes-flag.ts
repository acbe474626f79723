import { parseScope, ROLES, SCOPES, type Scope } from "@arctic/client";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../host/failure.ts";

const scopesFlag = Flags.string({
  helpValue: "SCOPES",
  multiple: true,
  multipleNonGreedy: true,
  delimiter: ",",
  summary: `Scopes of the credential, separated by commas: ${SCOPES.join(", ")}.`,
});

export const scopeFlags = {
  role: Flags.option({
    options: ["viewer", "operator", "admin"] as const,
    exclusive: ["scopes"],
    summary:
      "A viewer reads and diagnoses. An operator also changes everything except credentials. An admin may do everything.",
  })(),
  scopes: scopesFlag,
};

interface ScopeFlags {
  readonly role?: keyof typeof ROLES | undefined;
  readonly scopes?: string[] | undefined;
}

export function scopesFrom({ role, scopes }: ScopeFlags): Scope[] {
  if (role !== undefined) return [...ROLES[role]];
  if (scopes === undefined)
    throw usageFailure(
      "a new credential needs a role.",
      "Add --role viewer, --role operator, --role admin for all rights, or --scopes.",
    );
  return scopes.map((text) => {
    const scope = parseScope(text.trim().toLowerCase());
    if (scope !== undefined) return scope;
    throw usageFailure(`--scopes has an unknown scope: "${text}".`, `Scopes: ${SCOPES.join(", ")}`);
  });
}
