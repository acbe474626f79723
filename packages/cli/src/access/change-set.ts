/** Sends the steps of a plan that change networks, devices and rules as one change set. */

import type { Client } from "@arctic/client";
import { changesOf, type Step } from "@arctic/controlplane";
import { sendAlone, takesChangeSets } from "../compat/single-changes.ts";

/**
 * Carries out the steps, all or none.
 * @param attempt runs the request for some of the steps, and reports their outcome
 */
export async function applyTogether<Line extends { readonly step: Step }>(
  client: Client,
  steps: readonly Line[],
  attempt: (steps: readonly Line[], send: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  if (steps.length === 0) return;
  if (takesChangeSets(await client.getAccess()))
    return attempt(steps, () => client.applyChanges(changesOf(steps.map(({ step }) => step))));
  for (const line of steps) await attempt([line], () => sendAlone(client, changesOf([line.step])));
}
