import { REJECTIONS } from "../../../packages/core/src/base/rejection.ts";

/** Every refusal, and whose fault it is. */
export function faultVectors() {
  return {
    description: "Every refusal code and its fault. Only refusals with the fault `sender` count against the link.",
    faults: Object.entries(REJECTIONS).map(([code, { fault }]) => ({ code, fault })),
  };
}
