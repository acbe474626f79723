import type { Operation } from "../common/operation.ts";
import { notificationOperations } from "./notifications.ts";

/** Operations about what the answering peer measures and records. The data stays on that peer. */
export const monitoringOperations = {
  ...notificationOperations,
} as const satisfies Record<string, Operation>;
