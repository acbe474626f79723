import { type Capability, missingCapabilities } from "../../../examples/quickstart/host/capabilities.ts";
import { describeUnlessMissing } from "./needs.ts";

/** A test suite that needs these capabilities of the host. See `describeUnlessMissing`. */
export function describeSystem(name: string, needs: readonly Capability[], body: () => void): void {
  const reasons = new Set(missingCapabilities(needs).map(({ reason }) => reason));
  describeUnlessMissing(reasons.size === 0 ? undefined : [...reasons].join("; "), name, body);
}
