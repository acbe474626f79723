import { flowHandlers } from "./flows.ts";
import { linkHistoryHandlers } from "./link-history.ts";
import { notificationHandlers } from "./notifications.ts";
import { topHandlers } from "./top.ts";

/** The handlers of the operations about what this peer measures and records. */
export const monitoringHandlers = {
  ...linkHistoryHandlers,
  ...notificationHandlers,
  ...topHandlers,
  ...flowHandlers,
};
