import { flowHandlers } from "./flows.ts";
import { notificationHandlers } from "./notifications.ts";
import { topHandlers } from "./top.ts";

/** The handlers of the operations about what this peer measures and records. */
export const monitoringHandlers = {
  ...notificationHandlers,
  ...topHandlers,
  ...flowHandlers,
};
