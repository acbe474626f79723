/** Sends the steps of a plan that change networks, devices and rules as one change set. */
import type { Client, PolicyChange } from "@arctic/client";
import { withReplacementsJoined } from "@arctic/planner";
import { sendAlone, takesChangeSets } from "../compat/single-changes.ts";

/** One line of a plan. */
interface ChangeStep {
  readonly changes: readonly PolicyChange[];
}

/**
 * Carries out the steps, all or none.
 * @param attempt runs the request for some of the steps, and reports their outcome
 */
export async function applyTogether<Step extends ChangeStep>(
  client: Client,
  steps: readonly Step[],
  attempt: (steps: readonly Step[], send: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  if (steps.length === 0) return;
  if (takesChangeSets(await client.getAccess()))
    return attempt(steps, () => client.applyChanges(withReplacementsJoined(steps.flatMap(({ changes }) => changes))));
  for (const step of steps) await attempt([step], () => sendAlone(client, step.changes));
}
