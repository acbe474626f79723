/** Adapts a plan to the workers of release 0.3, which may still be draining after an upgrade. */
import { joinsNetworks, type Leg } from "../../plan/contract/legs.ts";

/** Returns the leg in a form that a 0.3 worker can also read. */
export function forFormerWorker(leg: Leg): Leg & { readonly isFiltered: boolean } {
  return { ...leg, isFiltered: joinsNetworks(leg) };
}
