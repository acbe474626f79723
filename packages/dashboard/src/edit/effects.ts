/** Says what a change will do. The agent computes the effects, as it does for the CLI. */

import type { ChangeEffects, PolicyChange } from "@arctic/client";
import { effectWarnings, NO_EFFECTS } from "@arctic/controlplane";
import { request } from "../api/request.ts";
import type { Line } from "../parts/folded.tsx";

/**
 * Returns the effects of the changes. Throws the agent's refusal.
 * @param context more fields of the request, such as `services` or `joining`
 */
export async function effectsOf(changes: readonly PolicyChange[], context: object = {}): Promise<Line[]> {
  const { effects } = await request("POST", "/v1/access/changes/check", { body: { changes, ...context } });
  return linesOf(effects);
}

export const NO_ACCESS_CHANGE = "This change does not affect access.";

/** Returns one list for each kind of effect. */
export function linesOf(effects: ChangeEffects): Line[] {
  const { opens, closes, broken, locked_out, outdated_files, rerouted = [] } = effects;
  const warnings = (some: Partial<ChangeEffects>): string[] => effectWarnings({ ...NO_EFFECTS, ...some });
  const kinds = [
    locked_out.flatMap((one) => warnings({ locked_out: [one] })),
    ...[...Map.groupBy(rerouted, ({ is_cut }) => is_cut).values()].map((some) => warnings({ rerouted: some })),
    warnings({ broken }),
    outdated_files.flatMap((one) => warnings({ outdated_files: [one] })),
    opens.map((path) => `Opens ${path}`),
    closes.map((path) => `Closes ${path}`),
    effects.is_truncated
      ? ["A list is incomplete: the change has more effects of that kind than the agent computes."]
      : [],
  ].filter(({ length }) => length > 0);
  return kinds.length > 0 ? kinds : [NO_ACCESS_CHANGE];
}
