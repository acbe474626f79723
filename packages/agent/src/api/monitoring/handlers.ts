import { notificationHandlers } from "./notifications.ts";

/** The handlers of the operations about what this peer measures and records. */
export const monitoringHandlers = {
  ...notificationHandlers,
};
