import type { Operation } from "../common/operation.ts";

/** Operations about what the answering peer measures and records. The data stays on that peer. */
export const monitoringOperations = {} as const satisfies Record<string, Operation>;
