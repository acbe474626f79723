import type { Operation } from "../common/operation.ts";
import { flowOperations } from "./flows.ts";
import { linkHistoryOperations } from "./link-history.ts";
import { notificationOperations } from "./notifications.ts";
import { topOperations } from "./top.ts";

/** Operations about what the answering peer measures and records. The data stays on that peer. */
export const monitoringOperations = {
  ...linkHistoryOperations,
  ...notificationOperations,
  ...topOperations,
  ...flowOperations,
} as const satisfies Record<string, Operation>;
