import { parseScope, SCOPES, type Scope } from "@arctic/agent/client";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../host/failure.ts";

export const scopesFlag = Flags.string({
  helpValue: "SCOPES",
  multiple: true,
  multipleNonGreedy: true,
  delimiter: ",",
  summary: `Scopes of the client, separated by commas: ${SCOPES.join(", ")}. Default: all scopes of the caller.`,
});

export function scopesFrom({ scopes }: { readonly scopes?: string[] | undefined }): Scope[] | undefined {
  return scopes?.map((text) => {
    const scope = parseScope(text.trim().toLowerCase());
    if (scope !== undefined) return scope;
    throw usageFailure(`--scopes has an unknown scope: "${text}".`, `Scopes: ${SCOPES.join(", ")}`);
  });
}
